import 'dart:async';
import 'dart:math';

import 'errors.dart';

/// Tracks the rows that were asked for after the LIMIT of a live query. All counts are of such rows.
///
/// One `load_older` is sent at a time, so that each response has an owner. The server refuses a
/// request that exceeds its limit as a whole, so the rows that fit are found by bisection.
final class Window {
  var _wanted = 0;
  var _granted = 0;

  /// The count in the request that has no response yet.
  var _sent = 0;

  /// The smallest extension that the server has refused.
  int? _tooMany;

  /// The calls of [loadOlder], with the extension that each waits for.
  final _callers = <Completer<bool>, int>{};

  bool get isExtended => _granted > 0;
  bool get isWaiting => _sent > 0;
  bool get isFull => _tooMany == _granted + 1;
  bool get isBisecting => _tooMany != null && !isFull;

  /// Whether new rows at the start should extend the window, rather than push old ones out.
  bool get keepsRows => _wanted > 0 && !isFull;

  void grow(int count) => _wanted += count;

  /// Asks for [count] more rows than were granted, unless that many are already wanted.
  void require(int count) => _wanted = max(_wanted, _granted + count);

  Future<bool> loadOlder(int count) {
    if (isFull) return Future.value(false);
    grow(min(count, 1 << 30));
    final answer = Completer<bool>();
    _callers[answer] = _wanted;
    return answer.future;
  }

  /// Returns the number of rows to ask for now, if any.
  int? takeRequest() {
    if (isWaiting) return null;
    _sent = _tooMany == null ? _wanted - _granted : (_tooMany! - _granted) ~/ 2;
    return isWaiting ? _sent : null;
  }

  void answered({required bool fits}) {
    fits ? _granted += _sent : _tooMany = _granted + _sent;
    _sent = 0;
    if (isFull) _wanted = _granted;
  }

  /// Completes the calls whose rows have arrived, or all of them if no more rows fit.
  void completeCalls({required bool hasMore}) => _callers.removeWhere((caller, wanted) {
    if (isFull || wanted <= _granted) caller.complete(hasMore && !isFull);
    return caller.isCompleted;
  });

  /// Gives up the rows that have not been granted.
  void fail(KalamException error) {
    for (final caller in _callers.keys) {
      caller.completeError(error);
    }
    _callers.clear();
    _wanted = _granted;
    _sent = 0;
    _tooMany = null;
  }

  /// Notes that the server's window has its first size again.
  void reset() {
    _granted = _sent = 0;
    _tooMany = null;
  }
}
