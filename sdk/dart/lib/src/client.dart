import 'dart:async';

import 'auth.dart';
import 'connection.dart';
import 'errors.dart';
import 'file_data.dart';
import 'files.dart';
import 'groups.dart';
import 'live_query.dart';
import 'login.dart';
import 'login_store.dart';
import 'options.dart';
import 'push.dart';
import 'request.dart';
import 'results.dart';
import 'secrets.dart';
import 'token_source.dart';
import 'transport.dart';
import 'values.dart';
import 'warnings.dart';
import 'write_order.dart';

/// Matches SQL that may contain a write. A read that matches by chance only waits as a write would.
final _writePattern = RegExp(
  r'(^|[;()/])[ \t]*(insert|update|delete|replace|call|undo)\b(?!\()',
  caseSensitive: false,
  multiLine: true,
);
final _procedurePattern = RegExp(r'^([a-z]\w*\.)?[a-z]\w*$', caseSensitive: false);

/// Sends requests and live queries to one server. An app needs only one.
///
/// ```dart
/// final db = KalamClient('http://localhost:8080', namespace: 'chat');
/// await db.auth.signIn('alice', 'wonderland');
/// db.live('SELECT id, content FROM messages').listen(print);
/// await db.query('INSERT INTO messages (content) VALUES (?)', params: ['hello']);
/// ```
///
/// Each call can override the client's `namespace` and `group`; the group `''` means the user's own
/// rows. All errors are a [KalamException].
final class KalamClient {
  /// [store] keeps the login between runs. With [getToken] instead, users sign in at an outside
  /// provider.
  KalamClient(
    String url, {
    this.namespace,
    this.group,
    LoginStore? store,
    TokenSource? getToken,
    KalamOptions options = const KalamOptions(),
  }) : _log = WarningLog(options.log) {
    if (store != null && getToken != null) {
      throw invalidParameter('pass store or getToken, not both');
    }
    _login = Login(Transport(_baseUrl(url), options), _log, store, getToken);
    _connection = Connection(_login, _log);
    _login.onEnd = _connection.endAll;
    auth = KalamAuth(_login, _connection);
    push = KalamPush(_login, _log);
  }

  /// The namespace for unqualified names.
  final String? namespace;

  /// The group whose rows plain table names refer to, instead of the user's own.
  final String? group;

  late final KalamAuth auth;
  late final KalamPush push;
  late final groups = KalamGroups(this);

  final WarningLog _log;
  final _writes = WriteOrder();
  late final Login _login;
  late final Connection _connection;

  ConnectionStatus get status => _connection.status.value!;

  /// Starts with the current [status], and reports each change.
  Stream<ConnectionStatus> get onStatusChange => _connection.status.stream;

  /// Runs one statement. [params] are the values for its `$1` or `?` placeholders, and [files] those
  /// for `FILE('name')`.
  ///
  /// Calls run concurrently, so writes may commit in any order. If the order matters, await each
  /// one, or use [transaction].
  ///
  /// Retries carry the same request id, so a write is applied only once. Set [requestId] to retry
  /// safely across a restart of the app.
  Future<QueryResult> query(
    String sql, {
    List<Object?> params = const [],
    String? namespace,
    String? group,
    String? requestId,
    Map<String, FileData> files = const {},
  }) async {
    final json = {...Statement(sql, params).toJson(), ..._scope(namespace, group, requestId)};
    final results = await _run(
      () => files.isEmpty ? _sqlRequest(json) : multipartRequest(_sqlPath, json, files),
      group,
      isWrite: _writePattern.hasMatch(sql),
    );
    return results.singleOrNull ??
        (throw invalidParameter(
          'query expects one statement, but ${results.length} have run; use transaction',
        ));
  }

  /// Runs statements atomically: either all take effect or none does. Returns the result of each.
  Future<List<QueryResult>> transaction(
    List<Statement> statements, {
    String? namespace,
    String? group,
    String? requestId,
  }) async {
    final json = {
      'atomic': true,
      'statements': [for (final statement in statements) statement.toJson()],
      ..._scope(namespace, group, requestId),
    };
    final isWrite = statements.any((statement) => _writePattern.hasMatch(statement.sql));
    return _run(() => _sqlRequest(json), group, isWrite: isWrite);
  }

  /// Calls a procedure with arguments by name, and returns the result of its last step. It works
  /// without a login if the procedure is granted to `visitor`. A RAISE has the code `RAISED`.
  Future<QueryResult> call(
    String procedure, {
    Map<String, Object?> args = const {},
    String? namespace,
    String? group,
    String? requestId,
  }) async {
    final request = Request(
      'POST',
      '/v1/api/call/${_qualified(procedure, namespace)}',
      json: encodeValue(args) as Json,
      headers: {'Idempotency-Key': requestId ?? newRequestId(), ...groupHeaders(_groupOf(group))},
    );
    return (await _run(() => request, group, isWrite: true, orVisitor: true)).first;
  }

  /// Returns a live query, which starts when it gets a listener.
  ///
  /// Only ORDER BY guarantees the order of the rows. The query must select the primary key, or name
  /// other unique columns in [key]. With [lastRows], it starts with only that many rows from the
  /// end, and adds the new ones. A query on `namespace.groups.table` covers all of the user's
  /// groups, with [lastRows] for each and the group's id in `_owner`.
  LiveQuery<KalamRow> live(
    String sql, {
    List<Object?> params = const [],
    String? namespace,
    String? group,
    int? lastRows,
    List<String>? key,
    int? batchSize,
  }) {
    final fields = {
      ...Statement(sql, params).toJson(),
      'namespace': ?(namespace ?? this.namespace),
      'group': ?_groupOf(group),
    };
    final request = (fields: fields, lastRows: lastRows, batchSize: batchSize, key: key);
    return newLiveQuery(_connection, request);
  }

  /// Like [live], for the result of a procedure that only reads.
  LiveQuery<KalamRow> liveCall(
    String procedure, {
    Map<String, Object?> args = const {},
    String? namespace,
    String? group,
  }) => live(
    'CALL ${_qualified(procedure, namespace)} USING (?)',
    params: [args],
    namespace: namespace,
    group: group,
  );

  /// Returns the files of the user, or of a group, in a namespace.
  KalamFiles files({String? namespace, String? group}) {
    namespace ??= this.namespace ?? (throw invalidParameter('files need a namespace; pass one'));
    return KalamFiles(this, _login, namespace, _groupOf(group));
  }

  /// Call this when the app goes to the background. It closes the WebSocket until [wake]. Requests
  /// still work.
  void pause() => _connection.pause();

  /// Call this when the app returns to the foreground, or its network changes. Live queries resume,
  /// retries start at once, and dead connections are replaced within 5 seconds.
  void wake() {
    _login.transport.wake();
    _login.wake();
    _connection.wake();
  }

  /// Ends all streams, and fails running requests with `CANCELLED`. The stored login stays.
  Future<void> close() async {
    _login.transport.close();
    _connection.endAll(clientClosed());
    _connection.status.end();
    _login.state.end();
  }

  static const _sqlPath = '/v1/api/sql';

  Request _sqlRequest(Json json) => Request('POST', _sqlPath, json: json);

  Future<List<QueryResult>> _run(
    FutureOr<Request> Function() request,
    String? group, {
    required bool isWrite,
    bool orVisitor = false,
  }) async {
    final session = _login.bind(orVisitor: orVisitor);
    final write = isWrite ? _writes.enter((_login.epoch, _groupOf(group))) : null;
    try {
      final response = await _login.transport.send(
        await request(),
        credentials: session,
        write: write,
      );
      final warnings = response.confirm();
      final results = response.read(
        (json) => [
          for (final result in listOf<Json>(json['results']))
            QueryResult.fromJson(result, [...warnings, ..._log.read(result)]),
        ],
      );
      return results.isNotEmpty ? results : throw notFromServer('the response has no results');
    } finally {
      write?.end();
    }
  }

  Json _scope(String? namespace, String? group, String? requestId) => {
    'request_id': requestId ?? newRequestId(),
    'namespace_id': ?(namespace ?? this.namespace),
    'group': ?_groupOf(group),
  };

  String? _groupOf(String? group) => switch (group ?? this.group) {
    '' => null,
    final id => id,
  };

  String _qualified(String procedure, String? namespace) {
    final name = procedure.contains('.')
        ? procedure
        : [?(namespace ?? this.namespace), procedure].join('.');
    if (_procedurePattern.hasMatch(name)) return name;
    throw invalidParameter('"$name" is not a valid procedure name; use one such as app.buy');
  }
}

String _baseUrl(String text) {
  if (Uri.tryParse(text)
      case Uri(scheme: 'http' || 'https', host: != '', hasQuery: false, hasFragment: false) &&
          final url) {
    return '$url'.replaceFirst(RegExp(r'/+$'), '');
  }
  throw invalidParameter(
    '"$text" is not a valid server URL; use one such as http://localhost:8080',
  );
}
