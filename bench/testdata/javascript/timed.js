// For each path in the arguments of QuickJS's command, prints the time of one call in the best of several rounds.
import { marked } from 'marked';
import { page, validate } from './libraries.js';
import { react } from './react.js';

const section = (_, n) => `## Part ${n}\n\nRead *all* about [item ${n}](/i/${n}) & \`co\`.\n\n- one\n- **two**\n\n`;
const article = Array.from({ length: 10 }, section).join('');
const markdown = () => marked.parse(article);

const rounds = 3;
const roundMs = 20;
const work = { page, validate, markdown, react };

for (const path of scriptArgs.filter((argument) => /^\/\w+$/.test(argument))) {
  let best = Infinity;
  for (let round = 0; round < rounds; round++) {
    const began = performance.now();
    let calls = 0;
    for (; performance.now() - began < roundMs; calls++) work[path.slice(1)]();
    best = Math.min(best, (performance.now() - began) / calls);
  }
  print(`${best}ms`);
}
