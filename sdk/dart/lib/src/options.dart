import 'dart:io';
import 'dart:math';

/// The settings that most apps leave alone.
final class KalamOptions {
  const KalamOptions({
    this.requestTimeout = const Duration(minutes: 1),
    this.retryFor = const Duration(minutes: 1),
    this.maxAttempts,
    this.minBackoff = const Duration(milliseconds: 100),
    this.maxBackoff = const Duration(seconds: 10),
    this.pingInterval = const Duration(seconds: 20),
    this.log = print,
    this.httpClient = HttpClient.new,
  });

  /// How long one attempt of a request may take. Raise it for slower statements.
  final Duration requestTimeout;

  /// How long a request is retried while the server restarts.
  final Duration retryFor;

  /// How often a request is sent at most. It replaces [retryFor].
  final int? maxAttempts;

  /// The wait after the first failure. It doubles with each further one, up to [maxBackoff].
  final Duration minBackoff;

  /// The longest wait. A request fails instead if the server asks for a longer one.
  final Duration maxBackoff;

  /// How often the WebSocket is checked. It counts as lost after two unanswered pings.
  final Duration pingInterval;

  /// Receives warnings, each once. They never contain the values of rows or parameters.
  final void Function(String warning)? log;

  /// Creates an HTTP client, for example with a proxy or your own certificates. It must return a
  /// new one for each call.
  final HttpClient Function() httpClient;
}

final _jitter = Random();

extension Backoff on KalamOptions {
  /// Returns the wait after a number of failures in a row, shortened by up to half at random.
  Duration backoff(int failures) {
    final doubled = minBackoff * (1 << (failures - 1).clamp(0, 20));
    return (doubled < maxBackoff ? doubled : maxBackoff) * ((1 + _jitter.nextDouble()) / 2);
  }
}
