// A Sparkplug edge node: node edge.js ADDRESS NAME. It publishes its births and one DDATA that has only aliases.
const [address, name] = process.argv.slice(2)
const client = require('sparkplug-client').newClient({ serverUrl: 'mqtt://' + address, username: null, password: null, groupId: 'plant',
  edgeNode: name, clientId: name, keepalive: 60, mqttOptions: { reconnectPeriod: 0 } })
client.on('birth', () => {
  client.publishNodeBirth({ timestamp: Date.now(), metrics: [{ name: 'Node Control/Rebirth', type: 'Boolean', value: false }] })
  client.publishDeviceBirth('oven', { timestamp: Date.now(), metrics: [
    { name: 'offset', alias: 1, type: 'Int8', value: 0, properties: { unit: { type: 'String', value: 'K' } } },
    { name: 'count', alias: 2, type: 'UInt32', value: 0 },
    { name: 'table', alias: 3, type: 'DataSet', value: { numOfColumns: 1, columns: ['c'], types: ['Int16'], rows: [] } },
  ] }, { compress: true, algorithm: 'GZIP' })
  client.publishDeviceData('oven', { timestamp: Date.now(), metrics: [
    { alias: 1, type: 'Int8', value: -1 },
    { alias: 2, type: 'UInt32', value: 4000000000 },
    { alias: 3, type: 'DataSet', value: { numOfColumns: 1, columns: ['c'], types: ['Int16'], rows: [[-7]] } },
  ] }, { compress: true })
})
