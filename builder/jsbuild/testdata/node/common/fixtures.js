exports.fixturesDir = '/test/fixtures';
exports.path = (...names) => require('path').join(exports.fixturesDir, ...names);
exports.readSync = (name, encoding) => require('fs').readFileSync(exports.path(...[name].flat()), encoding);
exports.utf8TestText = 'Grüße aus 東京 😀'.repeat(20);
