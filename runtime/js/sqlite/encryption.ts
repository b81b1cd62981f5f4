// Our drivers also replace forks that encrypt, and must not store their data as plain text. The
// database itself refuses their pragmas.

export const lacksEncryption = (what: string): Error =>
  new Error(`wasmatrix's replicated databases lack encryption: encrypt the disks of the nodes instead, and remove ${what}`);

/** Throws if the URI of a database has a key or a cipher. */
export function refuseKeyIn(file: string): void {
  for (const option of /^file:[^?]*\?(.*)/s.exec(file)?.[1].split('&') ?? []) {
    const name = unescape(option.split('=', 1)[0]);
    if (/^((hex|text)?key|cipher)$/i.test(name)) throw lacksEncryption(`the option ${name}`);
  }
}

/** The methods that forks of better-sqlite3 add. */
export const keyMethods = {
  key(): never {
    throw lacksEncryption('the call of key()');
  },
  rekey(): never {
    throw lacksEncryption('the call of rekey()');
  },
};
