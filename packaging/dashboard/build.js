// Builds the bundle of third-party JavaScript and describes what is in it. Run "npm ci" first.
//
//   node build.js            write broker/plugins/dashboard/bundle/codemirror.js
//   node build.js licences   print the licence texts of the bundled packages
//   node build.js sbom       copy a CycloneDX document from standard input, adding the bundled packages

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { buildSync } from "esbuild";

const here = (path) => join(import.meta.dirname, path);

// bundled lists the packages of the lock file, except for build and test tools.
const bundled = Object.entries(JSON.parse(readFileSync(here("package-lock.json"))).packages)
  .filter(([path, entry]) => path !== "" && !entry.dev)
  .map(([path, entry]) => ({ ...entry, path, name: path.split("node_modules/").pop() }));

function licences() {
  return bundled.map(({ name, version, path }) => {
    const file = readdirSync(here(path)).find((f) => /^licen[cs]e/i.test(f));
    if (!file) throw new Error(`${name} has no licence file`);
    return `\n==== ${name} ${version} (npm)\n\n${readFileSync(here(path + "/" + file), "utf8")}`;
  }).join("");
}

function component({ name, version, license, integrity }) {
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  const content = Buffer.from(integrity.replace("sha512-", ""), "base64").toString("hex");
  return {
    "bom-ref": purl, type: "library", name, version, scope: "required", purl,
    hashes: [{ alg: "SHA-512", content }], licenses: [{ license: { id: license } }],
  };
}

async function sbom() {
  const bom = JSON.parse(await text(process.stdin));
  const added = bundled.map(component);
  bom.components.push(...added);
  const program = bom.dependencies?.find((d) => d.ref === bom.metadata.component["bom-ref"]);
  program?.dependsOn?.push(...added.map((c) => c.purl));
  return JSON.stringify(bom, null, 2) + "\n";
}

function bundle() {
  buildSync({
    absWorkingDir: here("."), entryPoints: ["codemirror.js"], bundle: true, format: "esm", minify: true, target: "es2022",
    outfile: here("../../broker/plugins/dashboard/bundle/codemirror.js"),
    footer: { js: `/*${licences().replaceAll("*/", "* /")}*/` }, // the licences require their text in every copy
  });
  return "";
}

process.stdout.write(await { bundle, licences, sbom }[process.argv[2] ?? "bundle"]());
