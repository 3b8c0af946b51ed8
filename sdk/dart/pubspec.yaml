name: kalamdb
description: The KalamDB client for Dart and Flutter, with SQL, live queries, sign-in and files.
version: 0.6.0
repository: https://github.com/kalamdb/kalamdb-go/tree/main/sdk/dart

environment:
  sdk: ^3.12.0

platforms:
  android:
  ios:
  linux:
  macos:
  windows:
