// globals.txt has the output of Node.js with TZ=Europe/Berlin.
const log = (...values) => console.log(values.map((v) => (v instanceof Date ? v.toJSON() : v)).join(' | '));

const date = new Date('2026-07-01T22:30:00Z');
log(`${date}`, date.getDay(), date.getDate(), date.getHours(), date.getTimezoneOffset(), date.toLocaleString('de'));
log(Intl.DateTimeFormat().resolvedOptions().timeZone, date.toLocaleString('de', { timeZone: 'UTC' }));
for (const text of ['2026-07-01', '2026-07-01T09:00', '2026-07-01 09:00:00.5', '2026-07-01T09:00-03:00', '2026/07/01',
  'July 1, 2026 9:00 PM', 'Jul 1 2026 09:00 EST', 'Wed, 01 Jul 2026 09:00:00 +0100', `${date}`, date.toUTCString(), 'never'])
  log(text, new Date(text), Date.parse(text));
/(.+) (.+)/.test('2026-07-01 kept');
if (new Date(RegExp.$1) && RegExp.$2 !== 'kept') log('Date has replaced the last match');
class Later extends Date {}
log(new Later(2026, 0) instanceof Later, date.constructor === Date, new Date(date), new Date(['2026/07/01']), `${new Date(NaN)}`);
log(new Date(date).setMonth(0), new Date(date).setHours(0, 0, 0, 0), new Date(NaN).setFullYear(2026), new Date(NaN).getHours());
// The clocks change on these days.
for (const [zone, ...days] of [['Europe/Berlin', [2, 29], [9, 25]], ['America/New_York', [2, 8], [10, 1]], ['CST-8', [0, 1]]]) {
  process.env.TZ = zone;
  for (const day of days) log(zone, ...[0, 1, 2, 3].map((hour) => new Date(2026, ...day, hour, 30)));
}
process.env.TZ = 'UTC';
log(date.toTimeString());

process.env.RETRIES = 3;
process.env.RETRIES++;
log(JSON.stringify({ ...process.env }.RETRIES), delete process.env.RETRIES, 'RETRIES' in process.env);

// The bundler adds such calls.
const named = (0, eval)('()=>{function a(){}__name(a,"b");return a.name}');
if (process.title !== 'wasmatrix') globalThis.__name = (f, value) => Object.defineProperty(f, 'name', { value });
log((0, eval)(`${named}`)());
