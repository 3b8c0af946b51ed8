// Follows docs/clients/flutter.md in a new project, with stand-ins for Flutter and its plugins.
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { freePort, Server } from "../../../sdk/typescript/test/server.mjs";
import { Project, pubspec, root, sdk } from "./project.mjs";

const page = readFileSync(join(root, "docs/clients/flutter.md"), "utf8");
const blocks = new Map([...page.matchAll(/^```\w+ ?(.*)\n([^]*?)^```/gm)].map(([, name, code]) => [name, code]));
const unused = new Set(blocks.keys());

function block(name) {
  assert.ok(blocks.has(name), `the page has no block ${name}`);
  unused.delete(name);
  return blocks.get(name);
}

const standIns = { flutter: "widgets", flutter_secure_storage: "flutter_secure_storage", firebase_messaging: "firebase_messaging" };

/** Installs the package as the page says, but from a local repository with the checkout's sdk/dart. */
async function install(t, project) {
  const repository = new Project(t);
  cpSync(sdk, join(repository.dir, "sdk/dart"), { recursive: true });
  await repository.run("sh", ["-ec", "git init -q; git add sdk; git -c user.name=test -c user.email=test@example.com commit -qm sdk"]);
  let dependencies = block("pubspec.yaml").replace(/https:\S+/, pathToFileURL(repository.dir));
  for (const [name, library] of Object.entries(standIns)) {
    project.write(`${name}/pubspec.yaml`, pubspec(name));
    project.write(`${name}/lib/${library}.dart`, readFileSync(join(import.meta.dirname, `stand-ins/${name}.dart`)));
    dependencies += `  ${name}:\n    path: ${name}\n`;
  }
  project.write("pubspec.yaml", pubspec("app", dependencies));
  await project.dart("pub", "get", "--offline");
  assert.match(project.read("pubspec.lock"), /source: git/);
}

/** The server accepts FCM tokens only if it has a key. No flow sends a message, so it is never used. */
async function fcmSettings() {
  const url = `http://127.0.0.1:${await freePort()}`;
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const key = {
    type: "service_account", project_id: "app", client_email: "push@example.com", token_uri: `${url}/token`,
    private_key: privateKey.export({ type: "pkcs8", format: "pem" }),
  };
  return { KALAMDB_FLOWS_PUSH_FCM_KEY: JSON.stringify(key), KALAMDB_FLOWS_PUSH_FCM_URL: url };
}

const firstRun = () => String.raw`import 'dart:async';
import 'dart:io';

import 'package:firebase_messaging/firebase_messaging.dart';
import 'package:flutter/widgets.dart';
import 'package:kalamdb/kalamdb.dart';

import 'chat.dart';
import 'db.dart';

Widget build(LiveQuery<MessagesRow> messages) => ${block("widget")};

Future<void> main(List<String> args) async {
  final [path] = args;
  ${["start", "sign-in", "queries", "live"].map(block).join("")}
  final lists = StreamIterator(messages.map((rows) => rows.map((row) => row.content).join(', ')));
  await lists.moveNext();
  print(lists.current);

  AppLifecycleListener.latest.onPause!();
  await db.onStatusChange.firstWhere((status) => !status.connected);
  ${block("files")}
  AppLifecycleListener.latest.onResume!();
  while (await lists.moveNext() && !lists.current.contains('cat')) {}
  print(lists.current);
  print(await messages.loadOlder(50));
  ${block("push")}
  print(invitation);
  print(url);
  await db.close();
}
`;

const secondRun = `import 'db.dart';

Future<void> main() async {
  print((await db.auth.restore())?.id);
  await db.auth.signOut();
  print(await SecureLoginStore().read());
  await db.close();
}
`;

test("the examples of the Flutter guide work", async (t) => {
  const server = await Server.start(t, { KALAMDB_AUTH_USER_GROUPS: "true", ...await fcmSettings() });
  const project = new Project(t);
  await install(t, project);
  await project.kalam(server, block("setup"));
  project.write("lib/db.dart", block("db.dart").replace("http://localhost:8080", server.url));
  project.write("lib/first.dart", firstRun());
  project.write("lib/second.dart", secondRun);
  assert.deepEqual([...unused], [], "blocks that no test uses");
  await project.dart("analyze", "--fatal-infos");

  const output = await project.dart("lib/first.dart", join(root, "examples/team-chat/scripts/dashboard.png"));
  const lines = output.trimEnd().split("\n");
  const [invitation, url] = lines.splice(-2);
  assert.deepEqual(lines, ["Hello, alice", "hello", "hello", "My cat, hello", "false"]);
  const thumbnail = await fetch(url);
  assert.match(`${thumbnail.status} ${thumbnail.headers.get("content-type")}`, /^200 image\//);
  await server.sql("CREATE USER bob WITH PASSWORD 'looking-glass' ROLE user");
  await server.sql(`JOIN GROUP BY INVITE '${invitation}'`, "bob");
  const devices = () => server.rows("SELECT user_id, kind FROM system.push_subscriptions");
  assert.deepEqual(await devices(), [{ user_id: "alice", kind: "fcm" }]);

  assert.equal(await project.dart("lib/second.dart"), "alice\nnull\n");
  assert.deepEqual(await devices(), []);
});
