export const rows = (word) => Array.from({ length: 50 }, (_, id) => ({ id, name: `${word} <${id}>`, price: (id * 1.25).toFixed(2) }));
