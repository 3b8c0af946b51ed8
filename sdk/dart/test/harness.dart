/// The few test functions that this package needs, which keeps it free of dependencies. The output
/// is TAP. A test program's first argument selects the tests whose names contain it.
library;

import 'dart:async';
import 'dart:io';

import 'package:kalamdb/kalamdb.dart';

/// How long a test waits for something that should happen at once.
const patience = Duration(seconds: 180);

final _tests = <(String, FutureOr<void> Function())>[];
var _cleanups = <FutureOr<void> Function()>[];

final class _Failure implements Exception {
  _Failure(this.message);

  final String message;

  @override
  String toString() => message;
}

final class _Skip implements Exception {
  _Skip(this.reason);

  final String reason;
}

void test(String name, FutureOr<void> Function() body) => _tests.add((name, body));

/// Registers a function to run after the current test or, outside a test, after all of them.
void addCleanup(FutureOr<void> Function() cleanup) => _cleanups.add(cleanup);

Never fail(String message) => throw _Failure(message);

Never skip(String reason) => throw _Skip(reason);

/// Runs [define], which may start servers, and then the tests that it has registered.
Future<void> runTests(List<String> arguments, FutureOr<void> Function() define) async {
  final problem = await _run(define, cleanUp: false);
  final shared = _cleanups;
  var count = 0;
  void report(String name, String? problem, [String directive = '']) {
    print('${problem == null ? 'ok' : 'not ok'} ${++count} - $name$directive');
    if (problem == null) return;
    print('  ---\n${problem.trim().replaceAll(RegExp('^', multiLine: true), '    ')}\n  ...');
    exitCode = 1;
  }

  if (problem != null) report('the setup', problem);
  for (final (name, body) in _tests) {
    if (problem != null || !name.contains(arguments.firstOrNull ?? '')) continue;
    _cleanups = [];
    var directive = '';
    final failure = await _run(() async {
      try {
        await body();
      } on _Skip catch (skipped) {
        directive = ' # SKIP ${skipped.reason}';
      }
    });
    report(name, failure, directive);
  }
  _cleanups = shared;
  if (await _run(() {}) case final failure?) report('the cleanup', failure);
  if (count == 0) report('the selection', 'no test matches');
  print('1..$count');
  if (exitCode != 0) exit(exitCode); // a failed test may have left sockets open
}

/// Returns the first error of a test, also one that nothing has awaited.
Future<String?> _run(FutureOr<void> Function() body, {bool cleanUp = true}) async {
  String? problem;
  var isReported = false;
  final ended = Completer<void>();
  void note(Object error, StackTrace trace) {
    problem ??= '$error\n$trace';
    if (!isReported) return;
    print('not ok 0 - an error after its test had ended: $error\n$trace');
    exitCode = 1;
  }

  runZonedGuarded(() async {
    await Future.sync(body).timeout(patience * 2).then<void>((_) {}, onError: note);
    while (cleanUp && _cleanups.isNotEmpty) {
      await Future.sync(_cleanups.removeLast()).timeout(patience).onError(note);
    }
    ended.complete();
  }, note)?.ignore();
  await ended.future;
  isReported = true;
  return problem;
}

/// Compares lists and maps by their elements. An int never equals a double.
bool same(Object? a, Object? b) => switch ((a, b)) {
  (final Iterable<Object?> a, final Iterable<Object?> b) =>
    a.length == b.length && a.indexed.every((e) => same(e.$2, b.elementAt(e.$1))),
  (final Map<Object?, Object?> a, final Map<Object?, Object?> b) =>
    a.length == b.length && a.keys.every((key) => b.containsKey(key) && same(a[key], b[key])),
  _ => a == b && (a is double) == (b is double),
};

void expect(Object? actual, Object? expected, [String what = 'the value']) {
  if (!same(actual, expected)) fail('$what is $actual; expected $expected');
}

/// Fails unless the future fails with the code.
Future<KalamException> expectCode(Future<Object?> future, String code) async {
  try {
    await future;
  } on KalamException catch (error) {
    if (error.code != code) fail('got $error; expected the code $code');
    return error;
  }
  fail('it succeeded; expected the code $code');
}

/// Waits until [read] returns the expected value.
Future<void> eventually(FutureOr<Object?> Function() read, Object? expected) async {
  final watch = Stopwatch()..start();
  while (true) {
    final actual = await read();
    if (same(actual, expected)) return;
    if (watch.elapsed > patience) fail('the value is still $actual; expected $expected');
    await Future<void>.delayed(const Duration(milliseconds: 5));
  }
}

/// Records the events of a stream until the test ends.
final class Recorder<T> {
  Recorder(Stream<T> stream) {
    subscription = stream.listen(events.add, onError: errors.add, onDone: () => isDone = true);
    addCleanup(() async => await subscription.cancel());
  }

  final events = <T>[];
  final errors = <Object>[];
  late final StreamSubscription<T> subscription;
  bool isDone = false;

  List<String> get codes => [for (final error in errors) (error as KalamException).code];

  /// Waits until the latest event is the expected one.
  Future<void> shows(Object? expected) => eventually(
    () => isDone ? fail('the stream ended with $errors') : events.lastOrNull,
    expected,
  );

  Future<void> endsWith(String code) async {
    await eventually(() => isDone, true);
    expect(codes, [code]);
  }
}
