const { APP_URL, WASMATRIX_URL, DB_FILE, API_KEY } = process.env

require('node:http')
  .createServer((_, response) => response.end([require('greet'), APP_URL, WASMATRIX_URL, DB_FILE, API_KEY].join(' ')))
  .listen(3000)
