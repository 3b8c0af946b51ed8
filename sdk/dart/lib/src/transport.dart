import 'dart:async';
import 'dart:io';

import 'errors.dart';
import 'options.dart';
import 'request.dart';
import 'write_order.dart';

/// Gives tokens to the attempts of an operation, as long as its user is signed in.
abstract interface class Credentials {
  /// Returns an access token other than the [refused] one, or null if nobody is signed in.
  Future<String?> token({String? refused});

  /// Whether the server's refusal of a token with this code may be cured by another token.
  bool canReplaceToken(String code);

  /// Fails unless the operation's user is still signed in.
  Future<void> confirmUser();
}

/// Sends requests, and repeats them where that is safe.
final class Transport {
  Transport(this.url, this.options) : _http = options.httpClient();

  /// How often a request is sent unless the server seems to be restarting.
  static const usualAttempts = 4;
  static const _briefTimeout = Duration(seconds: 10);
  static const _wakeGrace = Duration(milliseconds: 1500);
  static const _slowestBytesPerMillisecond = 16;

  /// The server's URL, without a slash at the end.
  final String url;
  final KalamOptions options;
  HttpClient _http;

  /// The running attempts, with the time that each gets after [wake].
  final _attempts = <Attempt, Duration>{};
  final _waits = <Completer<void>>{};

  /// Whether a response has ever arrived, so the URL is right.
  var _reached = false;
  bool isClosed = false;

  /// Returns a response with a status below 300 or the `doneCode`, or throws a [KalamException].
  Future<Response> send(Request request, {Credentials? credentials, QueuedWrite? write}) async {
    var spent = Duration.zero;
    var grace = _wakeGrace;
    var mayHaveRun = false;
    String? refused;
    for (var number = 1; ; number++) {
      final queued = Stopwatch()..start();
      if (await write?.waitForTurn() case final outage? when options.maxAttempts == null) {
        spent += queued.elapsed; // or each queued write would wait out the outage in its turn
        if (spent >= options.retryFor) throw write!.outage = outage;
      }
      final token = await credentials?.token(refused: refused);
      if (isClosed) throw clientClosed();
      final attempt = Attempt(request);
      final timeout = _timeoutOf(request);
      final headers = {
        'Accept': 'application/json',
        if (token != null) 'Authorization': 'Bearer $token',
        if (number > 1) 'X-Retry': 'true',
        ...request.headers,
      };
      final watch = Stopwatch()..start();
      var wait = options.backoff(number);
      KalamException failure;
      _attempts[attempt] = grace;
      try {
        final response = await attempt.run(_http, Uri.parse(url + request.path), headers, timeout);
        _reached = true;
        if (credentials != null) await _confirmUser(credentials, request, response);
        if (response.status < 300) return response;
        failure = response.error;
        if (mayHaveRun && failure.code == request.doneCode) return response;
        if (response.retryAfter > wait) wait = response.retryAfter;
      } on KalamException catch (error) {
        failure = error;
      } finally {
        _attempts.remove(attempt);
      }
      mayHaveRun |= restartCodes.contains(failure.code);
      final mayResend = request.repeatable || (failure.code == 'TOKEN_EXPIRED');
      if (token != null && refused == null && mayResend) {
        if (credentials!.canReplaceToken(failure.code)) {
          refused = token;
          continue;
        }
      }
      if (!request.repeatable || !failure.worthRetry || wait > options.maxBackoff) throw failure;
      write?.isRetrying |= failure.code != 'TRANSACTION_CONFLICT';
      if (attempt.wasStale && options.maxAttempts == null) {
        grace *= 3; // a slow upload looks like a stalled one, so each replacement gets longer
        continue;
      }
      spent += (watch.elapsed < timeout ? watch.elapsed : timeout) + wait; // sleep doesn't count
      if (!_mayRetry(failure, number, spent)) {
        if (restartCodes.contains(failure.code)) write?.outage = failure;
        throw failure;
      }
      await delay(wait);
    }
  }

  /// Keeps a response, even an error, from whoever has signed in meanwhile.
  Future<void> _confirmUser(Credentials credentials, Request request, Response response) async {
    try {
      if (!request.endsLogin) await credentials.confirmUser();
    } on KalamException {
      if (request.streamed && response.status < 300) await response.source.listen(null).cancel();
      rethrow;
    }
  }

  Duration _timeoutOf(Request request) => request.brief && _briefTimeout < options.requestTimeout
      ? _briefTimeout
      : options.requestTimeout +
            Duration(milliseconds: request.body.length ~/ _slowestBytesPerMillisecond);

  bool _mayRetry(KalamException failure, int attempts, Duration spent) {
    if (options.maxAttempts case final limit?) return attempts < limit;
    if (attempts == 1) return true;
    final restarting = _reached && restartCodes.contains(failure.code);
    return spent < options.retryFor && (attempts < usualAttempts || restarting);
  }

  /// Waits before a retry, at most until [endWaits].
  Future<void> delay(Duration duration) async {
    final wait = Completer<void>();
    _waits.add(wait);
    await wait.future.timeout(duration, onTimeout: () => _waits.remove(wait));
  }

  void endWaits() {
    for (final wait in _waits) {
      wait.complete();
    }
    _waits.clear();
  }

  /// Retries at once, and stops relying on the connections from before a pause.
  void wake() {
    if (isClosed) return;
    _http.close();
    _http = options.httpClient();
    _attempts.forEach((attempt, grace) {
      if (attempt.request.repeatable && options.maxAttempts != 1) attempt.expireAfterWake(grace);
    });
    endWaits();
  }

  void close() {
    isClosed = true;
    for (final attempt in _attempts.keys) {
      attempt.abort(clientClosed());
    }
    endWaits();
    _http.close(force: true);
  }
}
