exports.up = async (knex) => {
  await knex.schema.createTable('notes', (table) => {
    table.increments();
    table.string('text').unique();
  });
  await knex('notes').insert({ text: 'first' });
};
exports.down = (knex) => knex.schema.dropTable('notes');
