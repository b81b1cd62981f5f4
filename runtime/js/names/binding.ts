// process.binding, Node's deprecated way to its internals. Old packages look at these while they
// load. The other bindings throw, so that a package takes its fallback if it has one.

import type { Callback } from '../core/context';
import { loadModule } from '../core/modules';
import { nodeError } from '../node/errors';
import { lacks } from '../node/lacking';
import type { Exports } from './additions';
import { crypto, os } from './constants';

const builtIn = (name: string): Exports => loadModule(`node:${name}`) as Exports;

/** Returns functions that throw when they are called, and name their binding. */
const absent = (binding: string, names: string): Exports => lacks(`process's binding ${binding}`, names);

function fs(): Exports {
  return {
    ...absent(
      'fs',
      `access chmod chown close copyFile fchmod fchown fdatasync fstat fsync ftruncate futimes internalModuleStat link lstat mkdir
      mkdtemp open read readdir readlink realpath rename rmdir stat symlink unlink utimes writeBuffer writeString`,
    ),
    FSReqCallback: class FSReqCallback {},

    /** Version 4 of tar writes its files with this. */
    writeBuffers(fd: number, buffers: Uint8Array[], position: number | null, request?: { oncomplete: Callback }): unknown {
      const { writev, writevSync } = builtIn('fs') as Record<string, Callback>;
      if (!request) return writevSync(fd, buffers, position);
      return writev(fd, buffers, position, (error: unknown, written: number) => request.oncomplete(error, written));
    },
  };
}

function httpParser(): Exports {
  const callbacks = 'MessageBegin Headers HeadersComplete Body MessageComplete Execute Timeout'.split(' ');
  const { HTTPParser } = absent('http_parser', 'HTTPParser');
  Object.assign(HTTPParser as Callback, { REQUEST: 1, RESPONSE: 2 }, ...callbacks.map((name, n) => ({ [`kOn${name}`]: n })));
  return { HTTPParser, methods: [...(builtIn('http').METHODS as string[])] };
}

function uv(): Exports {
  const codes = Object.entries(os.errno).map(([name, number]) => [`UV_${name}`, -number]);
  const errname = (code: number): unknown => (code === -4095 ? 'EOF' : (builtIn('util').getSystemErrorName as Callback)(code));
  return { ...Object.fromEntries(codes), UV_EOF: -4095, errname };
}

const bindings: Record<string, () => Exports> = {
  buffer: () => ({ kMaxLength: builtIn('buffer').kMaxLength, kStringMaxLength: builtIn('buffer').kStringMaxLength }),
  config: () => ({ hasIntl: true, hasOpenSSL: true, hasInspector: false, isDebugBuild: false }),
  constants: () => ({ os, crypto, fs: builtIn('fs').constants, zlib: builtIn('zlib').constants }),
  fs,
  http_parser: httpParser,
  natives: () => Object.fromEntries((builtIn('module').builtinModules as string[]).map((name) => [name, ''])),
  pipe_wrap: () => absent('pipe_wrap', 'Pipe PipeConnectWrap'),
  stream_wrap: () => absent('stream_wrap', 'ShutdownWrap WriteWrap'),
  tcp_wrap: () => absent('tcp_wrap', 'TCP TCPConnectWrap'),
  tty_wrap: () => ({ ...absent('tty_wrap', 'TTY'), isTTY: () => false }),
  util: () => ({ ...builtIn('util/types') }),
  uv,
};

const loaded: Record<string, Exports | undefined> = {};

export default function binding(name: string): Exports {
  if (!Object.hasOwn(bindings, name)) {
    throw nodeError(Error, 'ERR_METHOD_NOT_IMPLEMENTED', `wasmatrix lacks process.binding('${name}'); update the package`);
  }
  loaded[name] ??= bindings[name]();
  return loaded[name];
}
