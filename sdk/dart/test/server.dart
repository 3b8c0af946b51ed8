/// Starts real servers, and proxies that break their connections.
library;

import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:math';

import 'package:kalamdb/kalamdb.dart';

import 'harness.dart';

/// The password of root, and of the users from [Server.newUser].
const password = 'the-password-of-tests';

final _repository = Directory.current.parent.parent.path;
final binaries = Platform.environment['KALAM_TEST_BINARIES'] ?? '$_repository/bin';

Future<Directory> temporaryDirectory() async {
  final directory = await Directory.systemTemp.createTemp('kalamdb-dart-');
  addCleanup(() => directory.delete(recursive: true));
  return directory;
}

/// Returns a client for the namespace `app` that retries quickly, and is closed after the test.
KalamClient newClient(
  String url, {
  LoginStore? store,
  TokenSource? getToken,
  KalamOptions options = quick,
}) {
  final db = KalamClient(url, namespace: 'app', store: store, getToken: getToken, options: options);
  addCleanup(db.close);
  return db;
}

const quick = KalamOptions(minBackoff: Duration(milliseconds: 2), log: null);

final class Server {
  Server._(this._directory, this.port, this._settings, this._flags);

  /// Starts a server with the namespace `app`. [settings] are environment variables without their
  /// prefix, such as AUTH_GUESTS.
  static Future<Server> start({
    Map<String, String> settings = const {},
    List<String> flags = const [],
  }) async {
    final server = Server._(await temporaryDirectory(), await _freePort(), settings, flags);
    addCleanup(server.kill);
    await server.run();
    server.root = newClient(server.url);
    await server.root.auth.signIn('root', password);
    await server.root.query('CREATE NAMESPACE app');
    return server;
  }

  final Directory _directory;
  final int port;
  final Map<String, String> _settings;
  final List<String> _flags;
  final log = StringBuffer();
  late final KalamClient root;
  Process? _process;
  var _users = 0;

  String get url => 'http://127.0.0.1:$port';

  Future<void> run() async {
    final timeouts = File('$_repository/internal/testkit/timelimit/server.env').readAsLinesSync();
    final settings = {
      'SERVER_PORT': '$port',
      'STORAGE_DATA_DIR': '${_directory.path}/data',
      'AUTH_ROOT_PASSWORD': password,
      'AUTH_JWT_SECRET': 'a-secret-of-tests-of-at-least-32-bytes',
      ..._settings,
    };
    final process = _process = await Process.start(
      '$binaries/kalamdb-server',
      _flags,
      workingDirectory: _directory.path,
      includeParentEnvironment: false,
      environment: {
        for (final line in timeouts.where((line) => line.startsWith('KALAMDB_')))
          line.split('=').first: line.split('=').last,
        for (final MapEntry(:key, :value) in settings.entries) 'KALAMDB_$key': value,
      },
    );
    for (final output in [process.stdout, process.stderr]) {
      output.transform(utf8.decoder).listen(log.write);
    }
    var hasExited = false;
    unawaited(process.exitCode.then((_) => hasExited = true));
    await eventually(() => hasExited ? fail('the server has ended:\n$log') : _isReady(), true);
  }

  Future<bool> _isReady() async {
    final http = HttpClient();
    try {
      return (await (await http.getUrl(Uri.parse('$url/readyz'))).close()).statusCode == 200;
    } on IOException {
      return false;
    } finally {
      http.close(force: true);
    }
  }

  Future<void> kill() async {
    _process?.kill(ProcessSignal.sigkill);
    await _process?.exitCode;
  }

  /// Creates a user, and returns the id.
  Future<String> newUser() async {
    final id = 'user${++_users}';
    await root.query('CREATE USER ? WITH PASSWORD ? ROLE user', params: [id, password]);
    return id;
  }

  /// Returns a client that is signed in as [user], or as a new one.
  Future<KalamClient> signedIn({
    String? user,
    Proxy? via,
    LoginStore? store,
    KalamOptions options = quick,
  }) async {
    final db = newClient(via?.url ?? url, store: store, options: options);
    await db.auth.signIn(user ?? await newUser(), password);
    return db;
  }
}

/// Returns a port below those that the system gives to connections, so it stays free over a restart.
Future<int> _freePort() async {
  while (true) {
    final port = 12000 + Random().nextInt(8000);
    try {
      await (await ServerSocket.bind(InternetAddress.loopbackIPv4, port)).close();
      return port;
    } on SocketException {
      continue;
    }
  }
}

/// Forwards connections to a server.
final class Proxy {
  Proxy._(this._listener, this._target);

  static Future<Proxy> start(Server server) async {
    final proxy = Proxy._(await ServerSocket.bind(InternetAddress.loopbackIPv4, 0), server.port);
    proxy._listener.listen(proxy._forward);
    addCleanup(() async {
      await proxy._listener.close();
      proxy.cut();
    });
    return proxy;
  }

  final ServerSocket _listener;
  final int _target;
  final _sockets = <Socket>{};
  final _frozen = <Socket>{};
  final _sent = StringBuffer();

  /// While it is set, new connections are closed at once.
  bool isDown = false;
  int refused = 0;

  /// The next request that contains this is served, but its response is lost with its connection.
  String? loseResponseTo;

  /// The next request that contains the text is served, but its response waits for the future.
  ({String text, Future<void> until})? delayResponseTo;

  /// The connection is cut once clients have sent or received this many more bytes.
  int? cutAfterBytes;

  String get url => 'http://127.0.0.1:${_listener.port}';

  /// Returns how often clients have sent a text.
  int count(Pattern text) => text.allMatches('$_sent').length;

  void cut() {
    for (final socket in _sockets) {
      socket.destroy();
    }
    _sockets.clear();
  }

  /// Makes the open connections drop everything without closing, like those of a phone that slept.
  void freeze() => _frozen.addAll(_sockets);

  Future<void> _forward(Socket client) async {
    if (isDown) {
      refused++;
      return client.destroy();
    }
    final Socket server;
    try {
      server = await Socket.connect(InternetAddress.loopbackIPv4, _target);
    } on SocketException {
      return client.destroy();
    }
    var losesResponse = false;
    Future<void>? delay;
    void close() {
      client.destroy();
      server.destroy();
    }

    void pipe(Socket from, Socket to) {
      _sockets.add(from..setOption(SocketOption.tcpNoDelay, true));
      from.done.ignore();
      from.listen(onDone: close, onError: (Object _) => close(), (bytes) {
        if (from == client) {
          final text = latin1.decode(bytes);
          _sent.write(text);
          if (loseResponseTo case final wanted? when text.contains(wanted)) {
            losesResponse = true;
            loseResponseTo = null;
          }
          if (delayResponseTo case final wanted? when text.contains(wanted.text)) {
            delay = wanted.until;
            delayResponseTo = null;
          }
        }
        if (_frozen.contains(from)) return;
        if (cutAfterBytes case final left?) {
          cutAfterBytes = left > bytes.length ? left - bytes.length : null;
          if (cutAfterBytes == null) return close();
        }
        if (from == server && delay != null) return delay!.then((_) => to.add(bytes)).ignore();
        losesResponse && from == server ? close() : to.add(bytes);
      });
    }

    pipe(client, server);
    pipe(server, client);
  }
}
