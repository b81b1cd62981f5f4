const { argv, execArgv, env, pid, ppid } = process;
const main = require.main === module;
process.send({ argv: argv.slice(1), execArgv, env: { ...env }, pid, ppid, cwd: process.cwd(), main, loaded: globalThis.loaded });
