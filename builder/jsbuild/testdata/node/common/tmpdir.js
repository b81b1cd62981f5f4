const fs = require('fs');

exports.path = '/tmp/test';
exports.resolve = (...names) => require('path').resolve(exports.path, ...names);
exports.fileURL = (...names) => require('url').pathToFileURL(exports.resolve(...names));
exports.hasEnoughSpace = () => false;
exports.refresh = () => {
  fs.rmSync(exports.path, { recursive: true, force: true });
  fs.mkdirSync(exports.path);
};
