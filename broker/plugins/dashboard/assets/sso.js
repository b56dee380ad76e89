// Single sign-on. It ends with an API key; package oidc describes the steps.

import { key } from "./api.js";

const pending = "lunemq-sso"; // in sessionStorage while the person is at the provider
const logoutTimeout = 5000; // ms for which the tab keeps its key if the broker does not answer

// post returns the broker's answer and its status. A failure has a problem.
async function post(step, body, headers, signal) {
  try {
    const response = await fetch("/sso/" + step, { method: "POST", body, headers, signal, credentials: "omit", cache: "no-store" });
    const answer = await response.json().catch(() => ({}));
    const problem = response.ok ? "" : answer.problem ?? answer.alert?.join("\n") ?? `The broker answered with status ${response.status}.`;
    return { ...answer, status: response.status, problem };
  } catch {
    return { problem: "The broker is not responding." };
  }
}

// dashboardURL returns the address to which the provider returns, or undefined without single sign-on.
export const dashboardURL = async () => (await post("info")).url;

// start leaves for the provider, or returns a problem.
export async function start() {
  const { url, secret, problem } = await post("start");
  if (problem) return problem;
  sessionStorage.setItem(pending, JSON.stringify({ secret, view: location.hash }));
  location.assign(url);
}

// finish sets the key if the provider has sent the browser here, or returns a problem.
export async function finish() {
  const form = new URLSearchParams(location.search);
  if (!form.has("state")) return;
  const { secret, view = "" } = JSON.parse(sessionStorage.getItem(pending)) ?? {};
  sessionStorage.removeItem(pending);
  history.replaceState(null, "", "/" + view);
  if (!secret && key.get()) return; // the Back button, or a foreign link
  form.set("secret", secret ?? "");
  const answer = await post("finish", form);
  if (answer.key) key.set(answer.key);
  return answer.problem;
}

// logOut makes the broker delete the key if it is that of a login, and reports whether nothing is left to do. 401 confirms
// nothing: this node may lack the key or its role, while other nodes accept it.
export async function logOut() {
  const { status } = await post("logout", null, { "X-Api-Key": key.get() }, AbortSignal.timeout(logoutTimeout));
  return [200, 404].includes(status);
}
