// Ordinary work with popular libraries. Each function returns the body of a response.
import { h } from 'preact';
import render from 'preact-render-to-string';
import { z } from 'zod';

const items = (count) =>
  Array.from({ length: count }, (_, id) => ({
    id,
    name: `Item <${id}> & co`,
    price: ((id * 37) % 1000) / 10,
    tags: ['a', `b${id % 7}`],
  }));

const order = z.object({
  items: z.array(z.object({ id: z.number().int(), name: z.string().min(1), price: z.number(), tags: z.array(z.string()) })),
});
const body = JSON.stringify({ items: items(50) });

export const validate = () => ({ items: order.parse(JSON.parse(body)).items.length });

// A service reads JSON, changes each record, and writes JSON.
const records = JSON.stringify(items(200));
export const convert = () => JSON.stringify(JSON.parse(records).map((item) => ({ ...item, total: item.price * 2 })));

// h is the function of Preact or React that creates an element.
const Row = ({ h, item }) =>
  h(
    'tr',
    null,
    h('td', null, item.id),
    h('td', null, h('a', { href: `/i/${item.id}` }, item.name)),
    h('td', null, item.price.toFixed(2)),
  );

export const pageWith = (h, render) => () => render(h('table', null, items(100).map((item) => h(Row, { h, item }))));
export const page = pageWith(h, render);
