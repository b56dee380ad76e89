// An OpenID Connect provider for trying and testing single sign-on. It asks for no password.
//
//   node oidc-provider.js [PORT [DASHBOARD_URL]]

import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

const [port = "9400", dashboard = "http://127.0.0.1:8888/"] = process.argv.slice(2);
const groups = { alice: ["mqtt-admins"], bob: ["staff"], carol: ["acme"] };

const provider = new Provider("http://127.0.0.1:" + port, {
  clients: [{ client_id: "lunemq", client_secret: "demo-secret", redirect_uris: [dashboard] }],
  pkce: { required: () => true },
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  features: { devInteractions: { enabled: false } }, // those pages load fonts from the Internet
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email: sub + "@example.com", email_verified: true, groups: groups[sub] }) }),
});

provider.use(async (ctx, next) => {
  if (!ctx.path.startsWith("/interaction/")) return next();
  if (ctx.method === "GET") {
    ctx.body = '<!doctype html><title>Demo provider</title><form method="post"><label>User <input name="user" autofocus></label> <button>Sign in</button></form>';
    return;
  }
  const accountId = new URLSearchParams(await text(ctx.req)).get("user");
  const grant = new provider.Grant({ accountId, clientId: "lunemq" });
  grant.addOIDCScope("openid profile email");
  ctx.status = 303;
  ctx.redirect(await provider.interactionResult(ctx.req, ctx.res, { login: { accountId }, consent: { grantId: await grant.save() } }));
});

provider.listen(Number(port), "127.0.0.1", () => console.log("listening on " + provider.issuer));
