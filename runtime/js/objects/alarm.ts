// An object's alarm is in the header of its database; see store/sql/replica/alarms.go.

import { report } from '../core/errors';
import { own } from './sql';

const mostRetries = 6;
const half = 2 ** 31;

/** The time of the alarm that runs. It stays stored until its handler has succeeded. */
let running = 0;

function stored(): number {
  return (own('PRAGMA application_id')[0] as number) * half + (own('PRAGMA user_version')[0] as number);
}

function store(time: number): void {
  if (time !== stored()) own(`PRAGMA application_id = ${Math.floor(time / half)}; PRAGMA user_version = ${time % half}`);
}

export function getAlarm(): number | null {
  const time = stored();
  return time === 0 || time === running ? null : time;
}

export function setAlarm(when: number | Date): void {
  const given = new Date(+when).getTime();
  if (Number.isNaN(given)) throw new TypeError('setAlarm() needs a Date, or a time in milliseconds');
  if (given <= 0) throw new TypeError('setAlarm() cannot be called with an alarm time <= 0');
  const time = Math.max(given, Date.now());
  store(time === running ? time + 1 : time);
}

export function deleteAlarm(): void {
  store(0);
}

/** Calls the handler if the alarm is due, and returns the reply for the node: empty unless it has failed. */
export async function runAlarm(retryCount: number, handler: (about: object) => unknown): Promise<string> {
  const scheduledTime = stored();
  if (scheduledTime === 0 || scheduledTime > Date.now()) return '';
  let reply = '';
  running = scheduledTime;
  try {
    await handler({ scheduledTime, retryCount, isRetry: retryCount > 0 });
  } catch (error) {
    report(error);
    if (retryCount < mostRetries) return 'failed';
    reply = 'given up';
    report(new Error(`the alarm has failed ${retryCount + 1} times, and is not tried again`));
  } finally {
    running = 0;
  }
  if (stored() === scheduledTime) store(0);
  return reply;
}
