// Runs oauth2-mock-server and prints its issuer URL. Each line of the input is JSON with an algorithm and claims; the
// answer is a token, signed with a key that is made when its algorithm is first used.
import { createInterface } from 'node:readline'
import { OAuth2Server } from 'oauth2-mock-server'

const server = new OAuth2Server()
const keys = { RS256: await server.issuer.keys.generate('RS256') }
await server.start(0, '127.0.0.1')
server.issuer.url = `http://127.0.0.1:${server.address().port}`
console.log(server.issuer.url)

for await (const line of createInterface({ input: process.stdin })) {
  const { algorithm, claims } = JSON.parse(line)
  keys[algorithm] ??= await server.issuer.keys.generate(algorithm)
  console.log(await server.issuer.buildToken({
    kid: keys[algorithm].kid,
    scopesOrTransform: (header, payload) => Object.assign(payload, claims)
  }))
}
