// Prints each failed assertion with its kind, and lets the test go on. Otherwise a harmless failure would hide the wrong results behind it.

const assert = require('assert');
const fs = require('fs');
const { inspect } = require('util');

const namesGap = /wasmatrix (lacks|has no)|has no grant|are not available|scripts (use the name|can't)|have no TLS|TLS runs in the node|\w is not defined/;
const checksArgument = /ERR_(INVALID_ARG|OUT_OF_RANGE|MISSING_ARGS|SOCKET_BAD_PORT|INVALID_RETURN|INVALID_STATE|BUFFER_OUT|ZLIB_INIT)|TypeError|RangeError/;
const readsError = /\b(e|er|err|error|ex)\d?\.(message|code|name|syscall|errno|stack|reason|bytesParsed|rawPacket)\b/;

const { readFileSync } = fs;
const { setInterval } = globalThis;
const printed = new Set();
let hasGap = false;
/** A call with a wrong argument has gone on. Its callback, or the server that it has started, is no further difference. */
let hasAccepted = false;

/** Returns the number and the text of the test's line in a stack. */
function lineOf(stack = '') {
  const mapped = inspect(Object.assign(new Error(), { stack })); // only inspect follows the source map
  const [, name, number] = /(test-[\w.-]+\.js):(\d+)/.exec(mapped) ?? [];
  return name ? [number, readFileSync(`/test/parallel/${name}`, 'utf8').split('\n')[number - 1].trim()] : ['?', ''];
}

function print(kind, what, stack) {
  const [number, line] = lineOf(stack);
  if (namesGap.test(what)) [kind, hasGap] = ['missing', true];
  else if (readsError.test(line) && !what.startsWith('stopped')) kind = 'text';
  if (printed.has(`${kind} ${number}`) && number !== '?') return;
  if (printed.size === 0) setInterval(giveUp, 100).unref();
  printed.add(`${kind} ${number}`);
  console.log(`DIFFERS ${kind}: line ${number}: ${line.slice(0, 100)} => ${what.replace(/\s+/g, ' ').slice(0, 200)}`);
}

let patience = 100;

/** A test that has failed often leaves its server open. Counting the turns spares a test that is only slow. */
function giveUp() {
  if (--patience > 0) return;
  if (!hasAccepted) exports.miscounted("it doesn't end");
  process.exit(0);
}

/** Takes an error that has ended a part of the test. */
exports.stopped = (error) => print('result', `stopped by ${error}`, error?.stack);

/** Takes a wrong number of calls. After an error that names a gap, that is only its consequence. */
exports.miscounted = (what, stack) => hasGap || (hasAccepted && /expectsError/.test(lineOf(stack)[1])) || print('result', what, stack);

const { emit } = process;
process.emit = (name, ...args) => emit(name, ...args) || (name === 'uncaughtException' && (exports.stopped(args[0]), true));

exports.calledUnexpectedly = (error) => hasAccepted || exports.stopped(error);

function ofException({ actual }, expected, stack) {
  if (actual !== undefined) return print(/not a function$/.test(actual?.message) ? 'result' : 'text', `${actual?.code} ${actual}`, stack);
  const isCheck = checksArgument.test(typeof expected === 'function' && !expected.wanted ? `${expected}` : inspect(expected));
  hasAccepted ||= isCheck;
  print(isCheck ? 'text' : 'result', 'no exception', stack);
}

const { throws, rejects } = assert;

/** Some tests expect an assertion to fail. */
let expectsException = false;

assert.throws = (f, expected) => {
  expectsException = true;
  try {
    throws(f, expected);
  } catch (failure) {
    ofException(failure, expected, new Error().stack);
  }
  expectsException = false;
};

assert.rejects = (work, expected) => {
  const { stack } = new Error();
  return rejects(work, expected).catch((failure) => ofException(failure, expected, stack));
};

for (const name of ['ok', 'strictEqual', 'notStrictEqual', 'deepStrictEqual', 'match', 'doesNotMatch']) {
  const check = assert[name];
  assert[name] = (...args) => {
    try {
      check(...args);
    } catch (failure) {
      if (expectsException) throw failure;
      print('result', `${inspect(args[0], { depth: 1 }).slice(0, 110)} for ${inspect(args[1], { depth: 1 })}`, failure.stack);
    }
  };
}
