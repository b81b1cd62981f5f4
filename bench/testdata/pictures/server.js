const http = require('node:http');
const sharp = require('sharp');

sharp.cache(false); // it would remember the results

const open = (name) => sharp(`${__dirname}/${name}`);
const pages = {
  '/thumbnail': () => open('photo.jpg').resize(400).jpeg(),
  '/phone': () => open('phone.jpg').rotate().resize(1080).webp(),
  '/screen': () => open('screen.png').resize(800).png(),
  '/avatar': () => open('avatar.jpg').resize(64, 64).webp(),
};

http
  .createServer(async (request, response) => response.end(await pages[request.url]?.().toBuffer()))
  .listen(process.env.PORT ?? 3000, process.env.HOST);
