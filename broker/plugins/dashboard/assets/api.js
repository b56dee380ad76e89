// The admin commands over HTTP, as lunemq-admin calls them: all words travel in the body,
// the key in a header. The key is kept for this tab only, and is in no address.

const keyName = "lunemq-key";

export const key = {
  get: () => sessionStorage.getItem(keyName) || "",
  set: (value) => sessionStorage.setItem(keyName, value),
  forget: () => sessionStorage.removeItem(keyName),
};

// Failure says why there is no answer: kind is "key" (none, or not a good one), "lost" (the
// broker does not answer), "absent" (this listener does not serve commands) or "refused"
// (the command failed; text says why).
export class Failure extends Error {
  constructor(kind, text) {
    super(text);
    this.kind = kind;
  }
}

// access is what the key permits: "mgmt", "view", or "" before the first answer. tenant is its mountpoint, if it has one.
export const access = { scope: "", tenant: "", mayChange: () => access.scope === "mgmt" };

async function send(words, signal, headers = {}) {
  headers["Content-Type"] = "application/x-www-form-urlencoded";
  if (key.get()) headers["X-Api-Key"] = key.get();
  const request = { method: "POST", headers, body: words.map(encodeURIComponent).join("&"), signal, credentials: "omit", cache: "no-store" };
  let response;
  try {
    response = await fetch("/api/v1/", request);
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw new Failure("lost", "The broker is not responding.");
  }
  access.scope = response.headers.get("X-LuneMQ-Scope") || access.scope;
  if (response.headers.has("X-LuneMQ-Scope")) access.tenant = decodeURIComponent(response.headers.get("X-LuneMQ-Mountpoint") ?? "");
  if (response.status === 401) throw new Failure("key", "The API key is invalid or has expired.");
  if (response.status === 404) throw new Failure("absent", "This listener does not serve the admin commands.");
  if (response.status === 429) throw new Failure("lost", "Too many requests from this address; waiting.");
  return response;
}

// refusal says why a command failed, without the prefix for callers on a command line.
function refusal(answer) {
  return new Failure("refused", answer.alert.join("\n").replace(/^usage: (.*?topic: (name|filter): )?/, ""));
}

// call runs a command and returns its answer: {type: "table", table, note} or
// {type: "text", text}. Errors are Failures.
export async function call(words, signal) {
  const response = await send(words, signal);
  let answer;
  try {
    // Numbers of messages have more digits than a number here may have.
    answer = JSON.parse((await response.text()).replace(/("msg":)(\d{16,})/g, '$1"$2"'));
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw new Failure("lost", "The response was interrupted.");
  }
  if (answer.type === "alert") throw refusal(answer);
  return answer;
}

// checkKey makes a request that any valid key may make.
export const checkKey = () => call(["session", "show", "--help"]);

// csv runs a command that answers with a table of many numbers, and returns its lines, each
// a list of cells.
export async function csv(words, signal) {
  const response = await send(words, signal, { Accept: "text/csv" });
  return response.ok ? (await response.text()).trim().split(/\r?\n/).map((line) => line.split(",")) : [];
}

// rows runs a command that answers with a table, and returns its rows. One node's table
// has no column "node" where that of several has one.
export async function rows(words, signal) {
  const answer = await call(words, signal);
  return Object.assign(answer.table || [], { note: answer.note || "" });
}

// follow runs a command that answers line by line, and calls f with each piece, until the
// answer ends or signal does.
export async function follow(words, signal, f) {
  const response = await send(words, signal);
  const stream = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ; ) {
    const { value, done } = await stream.read();
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop();
    for (const line of lines.filter(Boolean)) {
      const answer = JSON.parse(line);
      if (answer.type === "alert") throw refusal(answer);
      f(answer.text);
    }
  }
}

// lines runs a command whose output is a file of JSON lines, such as stream read, and yields the object of each line.
export async function* lines(words, signal) {
  const response = await send(words, signal);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = "", part; !(part = await reader.read()).done; ) {
      const list = (rest + part.value).split("\n");
      rest = list.pop();
      for (const object of list.filter(Boolean).map((line) => JSON.parse(line))) {
        if (object.type === "alert") throw refusal(object);
        yield object;
      }
    }
  } finally {
    reader.cancel().catch(() => {}); // the stream may have failed already
  }
}
