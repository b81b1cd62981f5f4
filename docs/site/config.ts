// Makes a site from Markdown that is written for the repository's viewer. scripts/docs.sh runs it.
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { slug } from 'github-slugger';
import { type DefaultTheme, defineConfig, type MarkdownEnv, type MarkdownRenderer } from 'vitepress';

const repository = 'https://github.com/wasmatrix/wasmatrix';

function asIndex(path: string): string {
  return path.replace(/README\.md/, 'index.md');
}

// Returns the address for a link in a page. Links to source code lead to the repository.
function address(page: string, link: string): string {
  if (/^(#|[a-z]+:)/.test(link)) {
    return link;
  }
  const path = posix.join('/', posix.dirname(page), link);
  return /\.md(#|$)/.test(path) ? asIndex(path) : `${repository}/blob/main${path}`;
}

// The navigation is the table of contents: its parts, their groups, and the links in the first column of its tables.
function sidebar(): DefaultTheme.SidebarItem[] {
  const contents = 'docs/README.md';
  const below = (text: string, heading: RegExp): string[] => text.split(heading).slice(1);
  return below(readFileSync(`pages/${contents}`, 'utf8'), /^## /m).map((part, n) => ({
    text: part.split('\n')[0],
    items: below(part, /^### /m).map((group) => ({
      text: group.split('\n')[0],
      collapsed: n > 0,
      items: [...group.matchAll(/^\| \[`?(.+?)`?\]\((.+?)\)/gm)].map(([, text, link]) => ({
        text,
        link: address(contents, link),
      })),
    })),
  }));
}

function adapt(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('repository', (state) => {
    const { relativePath } = state.env as MarkdownEnv;
    for (const token of state.tokens.flatMap((block) => block.children ?? block)) {
      if (token.type === 'link_open') {
        token.attrSet('href', address(relativePath, token.attrGet('href') ?? ''));
      } else if (token.type === 'code_inline') {
        token.attrSet('v-pre', ''); // Vue would evaluate {{ }}
      } else if (token.type === 'code_block') {
        token.type = 'fence'; // the theme has no style for indented code
      }
    }
  });
}

// The search leaves out the pages for contributors, which would crowd out the answers for users.
function searchable(source: string, env: MarkdownEnv, markdown: Pick<MarkdownRenderer, 'render'>): string {
  return /decisions\/|DESIGN|CHANGELOG/.test(env.relativePath) ? '' : markdown.render(source, env);
}

// The beginning of a page about a subject ranks above the sections that mention it.
function boostDocument(_id: string, _term: string, section?: { titles?: string[] }): number {
  return section?.titles?.length === 0 ? 2 : 1;
}

export default defineConfig({
  title: 'wasmatrix',
  description: 'Run WebAssembly apps on your own hosts.',
  srcDir: 'pages',
  outDir: '../docs',
  rewrites: asIndex,
  cleanUrls: true,
  metaChunk: true,
  vite: { build: { chunkSizeWarningLimit: 2000 } }, // in kB; the index of the search is one chunk
  markdown: { anchor: { slugify: slug }, attrs: { disable: true }, linkify: false, config: adapt },
  themeConfig: {
    nav: [
      { text: 'Get started', link: '/docs/guide/install' },
      { text: 'Contents', link: '/docs/' },
      { text: 'Source', link: repository },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        disableQueryPersistence: true,
        _render: searchable,
        miniSearch: { searchOptions: { boostDocument } },
      },
    },
  },
});
