// The views and the menu. A view is a module with a title and open(place, parameters, signal), which fills place
// until signal is aborted.

import * as accessTest from "./accesstest.js";
import { access } from "./api.js";
import * as apiKeys from "./apikeys.js";
import * as audit from "./audit.js";
import * as bans from "./bans.js";
import * as client from "./client.js";
import * as cluster from "./cluster.js";
import * as configuration from "./configuration.js";
import * as deadLetters from "./deadletters.js";
import * as disconnects from "./disconnects.js";
import * as explain from "./explain.js";
import * as exporters from "./exporters.js";
import * as flows from "./flows.js";
import * as userGroups from "./groups.js";
import * as listeners from "./listeners.js";
import * as log from "./log.js";
import * as metrics from "./metrics.js";
import * as overview from "./overview.js";
import * as presence from "./presence.js";
import * as queues from "./queues.js";
import * as retained from "./retained.js";
import * as roles from "./roles.js";
import * as rules from "./rules.js";
import * as runbook from "./runbook.js";
import * as script from "./script.js";
import * as scripts from "./scripts.js";
import * as session from "./session.js";
import * as sessions from "./sessions.js";
import * as subscriptions from "./subscriptions.js";
import * as topics from "./topics.js";
import * as trace from "./trace.js";
import * as users from "./users.js";

// groups has the routes by their heading in the menu. path follows "#/" in the address, key is a keyboard shortcut.
// A route with a parent is not in the menu, and highlights its parent there. The key of a tenant gets only those with tenants.
export const groups = {
  Monitor: [
    { path: "", view: overview, key: "1" },
    { path: "runbook", view: runbook, parent: "" },
    { path: "cluster", view: cluster },
    { path: "metrics", view: metrics },
  ],
  Clients: [
    { path: "sessions", view: sessions, key: "2", tenants: true },
    { path: "session", view: session, parent: "sessions", tenants: true },
    { path: "queues", view: queues, key: "3", tenants: true },
    { path: "subscriptions", view: subscriptions, key: "4", tenants: true },
    { path: "presence", view: presence, tenants: true },
    { path: "disconnects", view: disconnects, tenants: true },
  ],
  Messages: [
    { path: "topics", view: topics, tenants: true },
    { path: "retained", view: retained, key: "5", tenants: true },
    { path: "flows", view: flows },
    { path: "flows/dead-letters", view: deadLetters, parent: "flows" },
    { path: "flows/exporters", view: exporters, parent: "flows" },
  ],
  Manage: [
    { path: "access", view: users },
    { path: "access/groups", view: userGroups, parent: "access" },
    { path: "access/roles", view: roles, parent: "access" },
    { path: "access/rules", view: rules, parent: "access" },
    { path: "access/bans", view: bans, parent: "access" },
    { path: "access/keys", view: apiKeys, parent: "access" },
    { path: "access/test", view: accessTest, parent: "access" },
    { path: "access/audit", view: audit, parent: "access" },
    { path: "scripts", view: scripts, key: "6" },
    { path: "script", view: script, parent: "scripts" },
    { path: "listeners", view: listeners, key: "7" },
    { path: "configuration", view: configuration, key: "0" },
  ],
  Diagnose: [
    { path: "log", view: log },
    { path: "trace", view: trace, key: "8" },
    { path: "explain", view: explain },
    { path: "client", view: client, key: "9" },
  ],
};

export const routes = Object.values(groups).flat();

export const permitted = (route) => route.tenants || !access.tenant;

// routeOf returns the route of a path, else that of its first segment, else the first one.
export function routeOf(path) {
  const list = routes.filter(permitted);
  return list.find((r) => r.path === path) || list.find((r) => r.path === path.split("/")[0]) || list[0];
}
