import 'dart:async';

import 'errors.dart';

/// Keeps an owner's writes in order while one of them is retried. Otherwise they run concurrently.
final class WriteOrder {
  final _queues = <Object, Set<QueuedWrite>>{};

  QueuedWrite enter(Object owner) {
    final queue = _queues[owner] ??= {};
    final write = QueuedWrite._(queue, () => _queues.remove(owner));
    queue.add(write);
    return write;
  }
}

final class QueuedWrite {
  QueuedWrite._(this._queue, this._onEmpty);

  final Set<QueuedWrite> _queue;
  final void Function() _onEmpty;
  final _ended = Completer<void>();
  var _inBacklog = false;

  /// Set once an attempt has failed.
  bool isRetrying = false;

  /// Set if the write was given up because the server is unavailable.
  KalamException? outage;

  /// Completes when the write may be sent. Writes that come after an outage wait for its backlog,
  /// but not for each other, or a busy client would never become concurrent again. Returns the
  /// [outage] of the write just before it.
  Future<KalamException?> waitForTurn() async {
    _inBacklog |= _queue.any((write) => write.isRetrying);
    final earlier = _queue.takeWhile((write) => write != this).toList();
    for (final write in earlier.reversed) {
      if (_inBacklog || write._inBacklog) await write._ended.future;
    }
    return earlier.lastOrNull?.outage;
  }

  void end() {
    _queue.remove(this);
    if (_queue.isEmpty) _onEmpty();
    _ended.complete();
  }
}
