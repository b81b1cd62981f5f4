// For this change, knex copies the table.
export const up = (knex) => knex.schema.alterTable('notes', (table) => table.dropNullable('text'));
export const down = (knex) => knex.schema.alterTable('notes', (table) => table.setNullable('text'));
