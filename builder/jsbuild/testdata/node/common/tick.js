module.exports = function tick(count, done) {
  if (count > 0) setImmediate(tick, count - 1, done);
  else done();
};
