<script>
  let { data } = $props();
</script>

<main><table><tbody>{#each data.rows as r}<tr><td>{r.name}</td><td>{r.price}</td></tr>{/each}</tbody></table></main>
