module.exports = function Countdown(remaining, done) {
  const finish = require('.').mustCall(done);
  return { remaining, dec() { return --this.remaining || (finish(), 0); } };
};
