<script setup>
import { rows } from '../../rows.js';

const all = rows(useRequestURL().searchParams.get('word') ?? 'row');
</script>

<template>
  <main><table><tbody><tr v-for="r in all" :key="r.id"><td>{{ r.name }}</td><td>{{ r.price }}</td></tr></tbody></table></main>
</template>
