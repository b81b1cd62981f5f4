// It stores the items that its arguments name. With "wait", it runs until the file "go" exists.
const items = require('../items');

const ids = process.argv.slice(2);
for (const id of ids.length > 0 ? ids : ['nightly']) items.store(id);
console.log('the report has', items.all().join(' '));
if (ids[0] === 'wait') setInterval(() => require('node:fs').existsSync('go') && process.exit(), 20);
