#!/usr/bin/env bash
# The Lua mode of @codemirror/legacy-modes 6.5.5 (npm) misses the end of a long string whose text ends with a bracket.
#
# Expected: [=[[1, 2]]=] is one string, and the code behind it is code (Lua 5.1 manual, section 2.1). A JSON array is the
# usual reason for this form.
# Seen: the string never ends, and the rest of the file is highlighted as a string.
# LuneMQ's editor finds the end of long strings and comments itself (packaging/dashboard/codemirror.js).
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --ignore-scripts --prefix . @codemirror/{legacy-modes@6.5.5,language@6.13.1,state@6.7.6}

cat >main.mjs <<'END'
import { StreamLanguage } from "@codemirror/language";
import { lua } from "@codemirror/legacy-modes/mode/lua";

for (const text of ['s = [=[{"a": 1}]=] return s', "s = [=[[1, 2]]=] return s"]) {
  const tokens = [];
  StreamLanguage.define(lua).parser.parse(text).iterate({
    enter: node => void (/string|keyword/.test(node.name) && tokens.push(`${node.name} ${text.slice(node.from, node.to)}`)),
  });
  console.log(tokens.join("; "));
}
END

node main.mjs >output
diff -u - output <<'END'
string [=[{"a": 1}]=]; keyword return
string [=[[1, 2]]=] return s
END
cat output
