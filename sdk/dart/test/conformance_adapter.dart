/// Lets the conformance suite drive this client; see tests/conformance/README.md.
library;

import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'package:kalamdb/kalamdb.dart';

typedef Json = Map<String, Object?>;

/// Each client, once it has signed in.
final clients = <Object?, Future<KalamClient>>{};
final queries = <Object?, (LiveQuery<KalamRow>, StreamSubscription<void>)>{};

Future<void> main() async {
  emit({
    'adapter': 'dart',
    'lacks': ['json_null', 'repeat_login'],
  });
  await for (final line in stdin.transform(utf8.decoder).transform(const LineSplitter())) {
    final command = jsonDecode(line) as Json;
    void reply(Json event) => emit({'id': command['id'], ...event});
    run(command, reply).onError<Object>((error, _) => reply(errorEvent(error))).ignore();
  }
  await stdout.flush();
  exit(0);
}

void emit(Json event) => stdout.add(utf8.encode('${jsonEncode(event)}\n'));

Future<void> run(Json command, void Function(Json) reply) async {
  if (command['op'] == 'open') clients[command['client']] = open(command);
  final db = await clients[command['client']]!;
  final group = command['group'] as String?;
  switch (command['op']) {
    case 'open':
      reply({'done': true});
    case 'query':
      final Statement(:sql, :params) = statementOf(command);
      reply(resultsEvent([await db.query(sql, params: params, group: group)]));
    case 'transaction':
      final statements = (command['statements'] as List<Object?>).map(statementOf);
      reply(resultsEvent(await db.transaction([...statements])));
    case 'live':
      final Statement(:sql, :params) = statementOf(command);
      final query = db.live(sql, params: params, group: group);
      queries[command['id']] = (
        query,
        query.listen(
          (rows) => reply({'rows': rowsOf(rows)}),
          onError: (Object error) => reply(errorEvent(error)),
        ),
      );
    case 'load_older':
      reply({'more': await queries[command['live']]!.$1.loadOlder(command['count'] as int)});
    case 'stop':
      await queries.remove(command['live'])!.$2.cancel();
      reply({'done': true});
    case 'close':
      await db.close();
      reply({'done': true});
    case final op:
      throw UnsupportedError('unknown op $op');
  }
}

Future<KalamClient> open(Json command) async {
  final token = command['token'] as String?;
  final db = KalamClient(
    command['url'] as String,
    getToken: token == null ? null : ({required expired}) async => token,
    options: KalamOptions(minBackoff: const Duration(milliseconds: 1), log: stderr.writeln),
  );
  if (token == null) await db.auth.signIn(command['user'] as String, command['password'] as String);
  return db;
}

Statement statementOf(Object? json) {
  final {'sql': sql, 'params': params} = json as Json;
  return Statement(sql as String, [...(params as List<Object?>).map(parameterOf)]);
}

Object? parameterOf(Object? json) => switch (json) {
  {r'$int': final String text} => int.tryParse(text) ?? BigInt.parse(text),
  {r'$decimal': final String text} || {r'$uuid': final String text} => text,
  {r'$bytes': final String text} => base64.decode(text),
  {r'$timestamp': final String text} => DateTime.parse(text),
  {r'$date': final String text} => KalamDate.parse(text),
  {r'$time': final String text} => Duration(microseconds: int.parse(text)),
  {r'$json': final value} => JsonValue(value),
  List<Object?>() => [...json.map(parameterOf)],
  _ => json,
};

Object? tagged(Object? value) => switch (value) {
  int() || BigInt() => {r'$int': '$value'},
  Uint8List() => {r'$bytes': base64.encode(value)},
  DateTime() => {r'$timestamp': value.toIso8601String()},
  KalamDate() => {r'$date': '$value'},
  Duration() => {r'$time': '${value.inMicroseconds}'},
  _ => value,
};

List<Json> rowsOf(List<KalamRow> rows) => [
  for (final row in rows) row.map((name, value) => MapEntry(name, tagged(value))),
];

Json resultsEvent(List<QueryResult> results) => {
  'results': [
    for (final result in results) {'rows': rowsOf(result.rows), 'row_count': result.rowCount},
  ],
};

Json errorEvent(Object error) => {
  'error': {'code': error is KalamException ? error.code : 'ADAPTER', 'message': '$error'},
};
