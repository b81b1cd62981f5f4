// The expected texts are those of Node.js 26, with ICU 78.

const date = new Date('2023-07-15T22:04:09.876Z');
const loaded = new Intl.NumberFormat('de');

test('dates and times', () => {
  assert.equal(date.toLocaleString(), '7/15/2023, 10:04:09 PM');
  assert.equal(date.toLocaleDateString('en-CA', { timeZone: 'pacific/kiritimati' }), '2023-07-16');
  assert.equal(date.toLocaleString('sv-SE', { timeZone: 'Asia/Kolkata' }), '2023-07-16 03:34:09');
  assert.equal(date.toLocaleTimeString('en-GB', { timeZone: 'Europe/London', timeZoneName: 'short' }), '23:04:09 BST');
  assert.equal(
    date.toLocaleTimeString('en', { timeZone: '-03:30', timeZoneName: 'longOffset', hourCycle: 'h23' }),
    '18:34:09 GMT-03:30',
  );
  assert.equal(
    date.toLocaleString('de', { dateStyle: 'full', timeStyle: 'short', hour12: true }),
    'Samstag, 15. Juli 2023 um 10:04 PM',
  );
  assert.equal(
    date.toLocaleString('en', { timeStyle: 'full', timeZone: 'America/New_York' }),
    '6:04:09 PM Eastern Daylight Time',
  );
  assert.equal(
    date.toLocaleString('fr', { weekday: 'long', month: 'long', day: 'numeric', hour: 'numeric' }),
    'samedi 15 juillet à 22 h',
  );
  assert.equal(
    date.toLocaleDateString('ru', { month: 'long' }) + date.toLocaleDateString('ru', { month: 'long', day: 'numeric' }),
    'июль15 июля',
  );
  assert.equal(date.toLocaleString('zh-CN', { year: 'numeric', month: '2-digit', day: '2-digit' }), '2023/07/15');
  assert.equal(date.toLocaleString('zh-TW', { hour: 'numeric', dayPeriod: 'long' }), '晚上10時');
  assert.equal(date.toLocaleString('ja', { minute: 'numeric', second: 'numeric', fractionalSecondDigits: 2 }), '04:09.87');
  assert.equal(new Date(-1e14).toLocaleDateString('en', { era: 'short' }), '2/15/1200 BC');
  assert.equal(
    Intl.DateTimeFormat('es', { month: 'short', year: '2-digit' }).formatToParts(date).map(Object.values).join(),
    'month,jul,literal, ,year,23',
  );
  assert.equal(
    Object.values(new Intl.DateTimeFormat('en-u-hc-h11-kn', { hour: '2-digit', timeZone: 'GMT' }).resolvedOptions()).join(),
    'en-u-hc-h11,gregory,latn,UTC,h11,true,2-digit',
  );
});

test('polyfills of Temporal get the parts of the calendar iso8601', () => {
  const format = new Intl.DateTimeFormat('en', { calendar: 'iso8601', timeZone: 'Asia/Tokyo' });
  const { year, month, day } = Object.fromEntries(format.formatToParts(date).map(Object.values));
  assert.deepEqual([format.resolvedOptions().calendar, +year, +month, +day], ['iso8601', 2023, 7, 16]);
  assert.throws(() => format.format(date), /RangeError: .* only for formatToParts/);
});

test('numbers', () => {
  assert.equal(
    [1234567.8915, -0, NaN, 10n ** 21n].toLocaleString('en-IN'),
    '12,34,567.892,-0,NaN,1,00,00,00,00,00,00,00,00,00,000',
  );
  assert.equal([1234, 12345].toLocaleString('es'), '1234,12.345');
  assert.equal((1.005).toLocaleString('de', { style: 'currency', currency: 'eur' }), '1,01\u00a0€');
  assert.equal((-5).toLocaleString('en', { style: 'currency', currency: 'CHF', currencySign: 'accounting' }), '(CHF\u00a05.00)');
  assert.equal((1234.5).toLocaleString('ja', { style: 'currency', currency: 'JPY' }), '￥1,235');
  assert.equal(
    (2).toLocaleString('pl', { style: 'currency', currency: 'USD', currencyDisplay: 'name', maximumFractionDigits: 0 }),
    '2 dolary amerykańskie',
  );
  assert.equal((0.256).toLocaleString('tr', { style: 'percent', signDisplay: 'always' }), '+%26');
  assert.equal([999, 1550, 999999, 2e15].toLocaleString('en', { notation: 'compact' }), '999,1.6K,1M,2000T');
  assert.equal([1000, 2e6].toLocaleString('fr', { notation: 'compact', compactDisplay: 'long' }), 'mille,2 millions');
  assert.equal((0.00012).toLocaleString('en', { notation: 'engineering' }), '120E-6');
  assert.equal(
    [1, 2].toLocaleString('en', { style: 'unit', unit: 'megabyte-per-second', unitDisplay: 'long' }),
    '1 megabyte per second,2 megabytes per second',
  );
  assert.equal([0.5, 1.5, -2.5].toLocaleString('en', { maximumFractionDigits: 0, roundingMode: 'halfEven' }), '0,2,-2');
  assert.equal(
    (1.13).toLocaleString('en', { minimumFractionDigits: 2, maximumFractionDigits: 2, roundingIncrement: 5 }),
    '1.15',
  );
  assert.equal(
    new Intl.NumberFormat('en', { useGrouping: false }).format('12345678901234567890.125'),
    '12345678901234567890.125',
  );
  assert.equal(
    new Intl.NumberFormat('de-CH').formatToParts(-1234.5).map((part) => part.type).join(),
    'minusSign,integer,group,integer,decimal,fraction',
  );
});

test('plurals and phrases', () => {
  assert.equal([1, 2, 5, 21, 1.5].map((n) => new Intl.PluralRules('ru').select(n)).join(), 'one,few,many,one,other');
  assert.equal(
    [1, 2, 3, 11, 22].map((n) => new Intl.PluralRules('en', { type: 'ordinal' }).select(n)).join(),
    'one,two,few,other,two',
  );
  assert.equal(
    [-1, -0, 1500].map((n) => new Intl.RelativeTimeFormat('de').format(n, 'days')).join(),
    'vor 1 Tag,vor 0 Tagen,in 1.500 Tagen',
  );
  assert.equal(
    [-1, 3].map((n) => new Intl.RelativeTimeFormat('en', { numeric: 'auto' }).format(n, 'day')).join(),
    'yesterday,in 3 days',
  );
  assert.equal(new Intl.ListFormat('en', { type: 'disjunction' }).format(['a', 'b', 'c']), 'a, b, or c');
  assert.equal(new Intl.ListFormat('es').format(['Ana', 'Inés']), 'Ana e Inés');
});

test('sorting and case', () => {
  assert.equal(['z', 'B', 'ä', 'b'].sort((a, b) => a.localeCompare(b)).join(), 'ä,b,B,z');
  assert.equal(['å', 'z', 'a'].sort(new Intl.Collator('nb').compare).join(), 'a,z,å');
  assert.equal(['a10', 'a0b', 'a02', 'a1'].sort(new Intl.Collator('en', { numeric: true }).compare).join(), 'a0b,a1,a02,a10');
  assert.equal(['a', 'A'].sort(new Intl.Collator('en', { caseFirst: 'upper' }).compare).join(), 'A,a');
  assert.equal(
    ['base', 'accent', 'case'].map((sensitivity) => ['á', 'A'].map((a) => a.localeCompare('a', 'en', { sensitivity }))).join(),
    '0,0,1,0,0,1',
  );
  assert.equal(`${'a-b'.localeCompare('ab', 'en', { ignorePunctuation: true })}`, '0');
  assert.equal('i'.toLocaleUpperCase('tr') + 'I'.toLocaleLowerCase('tr'), 'İı');
});

test('locales', () => {
  assert.equal(
    Intl.getCanonicalLocales(['EN-us', 'iw', 'en-u-kn-true-ca-gregory-t-de', 'en-US']).join(),
    'en-US,he,en-t-de-u-ca-gregory-kn',
  );
  assert.equal(`${new Intl.Locale('zh', { region: 'tw', hourCycle: 'h23' }).maximize()}`, 'zh-Hant-TW-u-hc-h23');
  assert.equal(`${new Intl.Locale('en-Latn-US').minimize()}`, 'en');
});

test('an object from the snapshot works', () => {
  assert.equal(loaded.format(1000.5), '1.000,5');
  assert.ok(loaded instanceof Intl.NumberFormat && loaded.constructor === Intl.NumberFormat);
});

test('what is missing is named', () => {
  assert.throws(() => date.toLocaleString('th'), /RangeError: Intl.DateTimeFormat lacks the locale th: add another/);
  assert.equal(new Intl.DateTimeFormat(['th', 'de']).resolvedOptions().locale, 'de');
  assert.deepEqual(Intl.NumberFormat.supportedLocalesOf(['th', 'de-at', 'hi-Latn']), ['de-AT']);
  assert.throws(() => date.toLocaleString('ja-u-ca-japanese'), /RangeError: .* calendar "japanese"/);
  assert.throws(() => date.toLocaleString('en', { timeZoneName: 'longGeneric' }), /RangeError: .* timeZoneName "longGeneric"/);
  assert.throws(() => (1).toLocaleString('en', { numberingSystem: 'arab' }), /RangeError: .* numberingSystem "arab"/);
  assert.throws(() => new Intl.Collator('en', { collation: 'emoji' }), /RangeError: .* collation "emoji"/);
  assert.throws(() => loaded.formatRange(1, 2), /RangeError: Intl lacks formatRange/);
});

test('wrong arguments are named', () => {
  assert.throws(() => date.toLocaleString('en_US'), /RangeError: "en_US" is no language tag/);
  for (const timeZone of ['Mars/Olympus', 'Local', '../zoneinfo/UTC', '']) {
    assert.throws(() => date.toLocaleString('en', { timeZone }), /RangeError: the time zone .* is unknown/);
  }
  assert.throws(() => date.toLocaleString('en', { month: 'full' }), /RangeError: the option month is "full", but must be one of/);
  assert.throws(() => date.toLocaleString('en', { dateStyle: 'full', hour: 'numeric' }), TypeError);
  assert.throws(() => new Intl.DateTimeFormat().format(NaN), RangeError);
  assert.throws(() => new Intl.NumberFormat('en', { style: 'currency' }), TypeError);
  assert.throws(() => new Intl.NumberFormat('en', { minimumFractionDigits: 3, maximumFractionDigits: 2 }), RangeError);
});

test('each listed time zone works', () => {
  const zones = Intl.supportedValuesOf('timeZone');
  assert.ok(zones.includes('Europe/Berlin'));
  for (const timeZone of zones) assert.ok(/^7\/1[56]\/2023$/.test(date.toLocaleDateString('en', { timeZone })), timeZone);
});

test('Segmenter finds graphemes and words', () => {
  const split = (granularity, text) => [...new Intl.Segmenter('th', { granularity }).segment(text)];
  const texts = (segments) => segments.map(({ segment }) => segment);
  assert.deepEqual(texts(split(undefined, '👨‍👩‍👧e\u0301\ud800🇩🇪')), ['👨‍👩‍👧', 'e\u0301', '\ud800', '🇩🇪']);
  assert.deepEqual(texts(split('word', "It's 3.5, ok").filter((s) => s.isWordLike)), ["It's", '3.5', 'ok']);
  assert.deepEqual(split('word', ''), []);
  const segments = new Intl.Segmenter().segment('a😀');
  assert.deepEqual(segments.containing(2), { segment: '😀', index: 1, input: 'a😀' });
  assert.equal(segments.containing(3), undefined);
  assert.throws(() => split('sentence', ''), RangeError);
});

test('a locale knows the weeks of its region', () => {
  const week = (tag) => new Intl.Locale(tag).getWeekInfo();
  assert.deepEqual(week('en'), { firstDay: 7, weekend: [6, 7], minimalDays: 1 });
  assert.deepEqual(week('de'), { firstDay: 1, weekend: [6, 7], minimalDays: 4 });
  assert.deepEqual([week('ar-EG').weekend, week('hi').weekend, week('en-u-fw-wed').firstDay], [[5, 6], [7], 3]);
});
