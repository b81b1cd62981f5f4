import { appendFileSync, writeFileSync } from 'node:fs';
import build from 'pino-abstract-transport';

writeFileSync('levels.log', '');

export default () =>
  build(
    async (source) => {
      for await (const line of source) appendFileSync('levels.log', source.levels.labels[line.level]);
    },
    { expectPinoConfig: true },
  );
