// The mail server of the test. Its answer describes what it has got.
import { text } from 'node:stream/consumers';
import { SMTPServer } from 'smtp-server';

new SMTPServer({
  disableReverseLookup: true,
  onAuth: ({ username }, session, done) => done(null, { user: username }),
  async onData(stream, { secure, user }, done) {
    const mail = await text(stream);
    done(null, `${user} ${secure} ${/Subject: (.*)/.exec(mail)[1]} ${Math.round(mail.length / 10000)}`);
  },
})
  .on('error', console.error)
  .listen(process.env.PORT, process.env.HOST);
