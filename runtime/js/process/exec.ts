// `wasmatrix exec APP.COMPONENT -- node FILE` runs another file of the project.

import { type Command, commandOf, isNode } from '../child/command';
import { host } from '../core/host';

function refuse(why: string): never {
  host.print(2, why);
  return host.processExit(127);
}

/** Returns what the arguments of exec ask for, or nothing if they are for the main file. */
export function askedCommand([first = '', ...rest]: string[]): ((cwd: string) => Command) | undefined {
  if (/^(np[mx]|pnpm|yarn|(\/bin\/)?(ba)?sh)$/.test(first))
    refuse(`wasmatrix can't start ${first}; name the file instead, as in: -- node scripts/backfill.js`);
  if (!isNode(first)) return undefined;
  if (!host.settings().project) refuse('a bundle has no other files to run; deploy the component with project');
  return (cwd) => commandOf(rest, cwd);
}
