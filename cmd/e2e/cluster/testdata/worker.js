// A worker of $queue/jobs: node worker.js VERSION FILE MODE ADDRESS...
// It appends each job to FILE, and then acknowledges it. In the mode "careless" it acknowledges first, and works later.
const fs = require('fs'), mqtt = require('mqtt')
const [version, file, mode, ...addresses] = process.argv.slice(2)
const servers = addresses.map(a => ({ host: a.split(':')[0], port: +a.split(':')[1] }))
const client = mqtt.connect({ servers, protocolVersion: +version, reconnectPeriod: 100, reconnectOnConnackError: true, resubscribe: false })
client.on('error', () => {})
client.on('connect', () => client.subscribe('$queue/jobs', { qos: 1 }))
client.handleMessage = (packet, acknowledge) => {
  const work = () => fs.appendFileSync(file, packet.payload + '\n')
  if (mode === 'careless') {
    setTimeout(work, 200)
    setTimeout(acknowledge, 10)
  } else {
    setTimeout(() => { work(); acknowledge() }, 10)
  }
}
