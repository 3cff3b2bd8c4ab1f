// A demo worker that pretends to send emails.
const TEMPLATES = ["order-confirmation", "shipping-update", "password-reset"];
let job = 48_210;

console.log("INFO  waiting for jobs on queue=emails");
setInterval(() => {
  job += 1;
  if (job % 11 === 0) console.error(`WARN  job=${job} SMTP 451 temporary failure, retrying in 30s`);
  else console.log(`INFO  job=${job} sent template=${TEMPLATES[job % 3]} in ${80 + (job % 7) * 23}ms`);
}, 4_000);
