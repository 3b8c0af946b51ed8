import 'dart:async';

import 'errors.dart';

/// Tracks the rows that were asked for after the LIMIT of a live query. One `load_older` is sent at
/// a time, so that each response has an owner.
final class Window {
  /// The rows that the server has granted, which are asked for again after a new snapshot.
  var _granted = 0;
  var _next = _OlderRequest();
  _OlderRequest? _sent;

  /// Whether new rows at the start should extend the window, rather than push old ones out.
  bool keepsRows = false;

  bool get isExtended => _granted > 0;
  bool get isWaiting => _sent != null;

  void grow(int count) => _next.count += count;

  Future<bool> loadOlder(int count) {
    grow(count);
    keepsRows = true;
    final answer = Completer<bool>();
    _next.callers.add(answer);
    return answer.future;
  }

  /// Returns the number of rows to ask for now, if any.
  int? takeRequest() {
    if (isWaiting || _next.count == 0) return null;
    final request = _sent = _next;
    _next = _OlderRequest();
    return request.count;
  }

  void answered({required bool hasMore}) {
    final request = _sent!;
    _sent = null;
    _granted += request.count;
    for (final caller in request.callers) {
      caller.complete(hasMore);
    }
  }

  void refused(KalamException error) {
    keepsRows = false;
    for (final caller in _sent!.callers) {
      caller.completeError(error);
    }
    _sent = null;
  }

  /// Notes that the server's window has its first size again.
  void reset() {
    grow(_granted + (_sent?.count ?? 0));
    _next.callers.addAll(_sent?.callers ?? const []);
    _granted = 0;
    _sent = null;
  }

  void end(KalamException error) {
    reset();
    _sent = _next;
    _next = _OlderRequest();
    refused(error);
  }
}

final class _OlderRequest {
  int count = 0;
  final callers = <Completer<bool>>[];
}
