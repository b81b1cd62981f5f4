import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';

async function expect(want, url, options, onSocket = () => {}) {
  const got = await new Promise((resolve, reject) => {
    (url.startsWith('https') ? https : http).get(url, options, resolve).on('error', reject).on('socket', onSocket);
  }).then(text, (error) => `${error.code} ${error.message}`);
  if (!got.startsWith(want)) throw new Error(`${url} with ${JSON.stringify(options)}: got ${got}, want ${want}`);
}

export default {
  async scheduled(_, { WEB, NAMED }) {
    const headers = { host: 'b.test' };
    await expect('a.test', `http://${NAMED}`, { headers: { host: 'a.test' } });
    await expect('b.test', `http://${WEB}`, { headers });
    await expect(NAMED, `http://${NAMED}`, { headers, localAddress: '127.0.0.2' });
    // The server has no TLS, so this error shows that a shared connection has reached it.
    for (const options of [{ headers }, { ciphers: 'HIGH', secureProtocol: 'TLSv1_2_method' }, { minVersion: 'TLSv1.3' },
      { maxVersion: 'TLSv1.1' }, { servername: 'b.test', sigalgs: 'ed25519' }])
      await expect('ECONNRESET fetch GET', `https://${WEB}`, options);
    await expect('EACCES', `https://${WEB}`, { checkServerIdentity() {} });
    await expect('ERR_TLS_INVALID_STATE', `https://${WEB}`, {}, (s) => s.on('secureConnect', () => s.getPeerCertificate()));
  },
};
