// Completion for Lua scripts, from the LuaLS annotations that the command "script stubs" prints.

const keywords = "and break do else elseif end false for function if in local nil not or repeat return then true until while";
const builtins = "assert error ipairs next pairs pcall require select setmetatable tonumber tostring type unpack" +
  " string table math";
const standard = {
  "string.": "byte char find format gmatch gsub len lower match rep reverse sub upper",
  "table.": "concat insert remove sort",
  "math.": "abs ceil floor fmod huge max min pi pow random sqrt",
};

const plain = (words) => words.split(" ").map((label) => ({ label, boost: -1 }));

// parseStubs returns {members, classes}: the completions after "LIBRARY." or "OBJECT:", where "" has the global names, and the
// fields of each class.
export function parseStubs(text) {
  const members = new Map([["", []]]);
  const classes = new Map();
  const add = (owner, label, detail, info) => members.set(owner, [...(members.get(owner) ?? []), { label, detail, info }]);
  for (const block of text.split("\n\n")) {
    const info = [...block.matchAll(/^---([^@].*)/gm)].map((m) => m[1]).join(" ");
    const name = /^---@class lunemq\.(\S+)/m.exec(block)?.[1];
    const fields = [...block.matchAll(/^---@field (\w+)\?? (fun\(.*?\)(?:: \(.*?\))?|\w+<.*?>|\S+) ?(.*)/gm)];
    if (name) classes.set(name, fields.map(([, label, type, info]) => ({ label, detail: type.replace(/^fun\(.*/, ""), info })));
    const [, owner, method, parameters] = /^function (\w+[.:])(\w+)(\(.*\))/m.exec(block) ?? [];
    if (method) add(owner, method, parameters, info);
    const [, table = "", variable, value] = /^(\w+\.)?(\w+) = (.*)/m.exec(block) ?? [];
    if (variable) add(table, variable, "", info);
    if (members.has(value + ".")) members.set(variable + ".", members.get(value + ".")); // another name of a library
  }
  return { members, classes };
}

// hookNames returns the hooks that a source mentions.
export function hookNames({ classes }, source) {
  const words = new Set(source.match(/\w+/g));
  return (classes.get("hooks") ?? []).map((hook) => hook.label).filter((name) => words.has(name));
}

// completer returns a function that lists the completions after an owner such as "json.", or "" for none, in a source.
export function completer(stubs) {
  const { members, classes } = stubs;
  const hooks = classes.get("hooks") ?? [];
  const methods = [...members].filter(([owner]) => owner.endsWith(":")).flatMap(([, list]) => list);
  return (owner, source) => {
    if (owner === "") return distinct([members.get(""), hooks, plain(keywords), plain(builtins), declared(source)]);
    if (owner === "hooks.") return hooks;
    if (owner.endsWith(":")) return distinct([plain(standard["string."]), methods]);
    if (members.has(owner)) return members.get(owner);
    if (standard[owner]) return plain(standard[owner]);
    if (!new RegExp(`function[\\w\\s.]*\\(\\s*${owner.slice(0, -1)}\\b`).test(source)) return [];
    // The first parameter of a function is taken to be the argument of one of the script's hooks.
    const used = hookNames(stubs, source);
    return distinct((used.length > 0 ? used : hooks.map((h) => h.label)).map((name) => classes.get(name) ?? []));
  };
}

// declared returns the local variables and functions of a source.
function declared(source) {
  return [...source.matchAll(/\blocal\s+(?:function\s+)?(\w+)/g)].map((m) => ({ label: m[1] }));
}

function distinct(lists) {
  return [...new Map(lists.flat().reverse().map((option) => [option.label, option])).values()];
}
