#!/usr/bin/env bash
# The Lua mode of @codemirror/legacy-modes 6.5.5 (npm) comments out the rest of the line with a block comment.
#
# Expected: toggleBlockComment puts the selection between --[[ and ]], and the code behind it stays in effect.
# Seen: the comment ends with ]]--. In Lua the two dashes begin a second comment, which runs to the end of the line.
# The script often still compiles. LuneMQ's editor uses ]] (packaging/dashboard/codemirror.js).
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
npm install --silent --ignore-scripts --prefix . @codemirror/{legacy-modes@6.5.5,language@6.13.1,state@6.7.6,commands@6.11.2}

cat >main.mjs <<'END'
import { toggleBlockComment } from "@codemirror/commands";
import { StreamLanguage } from "@codemirror/language";
import { lua } from "@codemirror/legacy-modes/mode/lua";
import { EditorState } from "@codemirror/state";

const doc = "return celsius * factor + offset", selected = "* factor";
const anchor = doc.indexOf(selected);
const state = EditorState.create({ doc, selection: { anchor, head: anchor + selected.length }, extensions: StreamLanguage.define(lua) });
toggleBlockComment({ state, dispatch: change => console.log(change.state.doc.toString()) });
END

node main.mjs >output
diff -u - output <<'END'
return celsius --[[ * factor ]]-- + offset
END
cat output
