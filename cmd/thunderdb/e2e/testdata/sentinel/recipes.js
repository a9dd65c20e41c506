// The manual's failover recipe; sentinel_test.go describes the input and output. The argument is the file with
// the manual's program, whose functions run here without TLS.
const fs = require('fs');
const {setTimeout: sleep} = require('timers/promises');

const [functions] = fs.readFileSync(process.argv[2], 'utf8').split('connect().then');
const withoutTLS = functions.replace(/const ca = .*/, '').replace('tls: true, ca, ', '');
const {connect, limit} = new Function('require', withoutTLS + 'return {connect, limit};')(require);

async function produce() {
  let db;
  for (let n = 0; ; n++) {
    try {
      db ??= await connect();
      await limit(db, db.set(`js:job-${n}`, '1'));
      fs.appendFileSync(process.env.ACKS, `job-${n} ${Date.now()}\n`);
    } catch (error) {
      console.error(error.message);
      db = undefined;
    }
    await sleep(100);
  }
}

produce();
