import 'dart:async';

/// The listeners of a value of which only the latest state matters.
///
/// A new listener first gets the current value. A paused one gets only the latest when it resumes,
/// so nothing piles up. Values that are set in one turn of the event loop cause one event.
final class StateStream<T extends Object> {
  StateStream({this.onListen, this.onIdle});

  /// Called for each new listener.
  final void Function()? onListen;

  /// Called when the last listener has cancelled.
  final void Function()? onIdle;

  /// The listeners, with the value that each has got last.
  final _listeners = <MultiStreamController<T>, T?>{};
  Timer? _delivery;
  T? _value;

  late final Stream<T> stream = Stream.multi(isBroadcast: true, (listener) {
    _listeners[listener] = null;
    listener
      ..onResume = _schedule
      ..onCancel = () {
        if (!_listeners.containsKey(listener)) return;
        _listeners.remove(listener);
        if (_listeners.isEmpty) onIdle?.call();
      };
    _schedule();
    onListen?.call();
  });

  bool get hasListener => _listeners.isNotEmpty;

  /// The current value, or null while there is none.
  T? get value => _value;

  set value(T? value) {
    _value = value;
    _schedule();
  }

  void addError(Object error) {
    for (final listener in _listeners.keys) {
      listener.addError(error);
    }
  }

  /// Ends the stream of the current listeners, after the current value and the [error].
  void end([Object? error]) {
    final ended = {..._listeners};
    _listeners.clear();
    for (final MapEntry(key: listener, value: last) in ended.entries) {
      if (_value case final value? when !identical(value, last)) listener.add(value);
      if (error != null) listener.addError(error);
      unawaited(listener.close());
    }
  }

  void _schedule() {
    if (_value != null && hasListener) _delivery ??= Timer(Duration.zero, _deliver);
  }

  void _deliver() {
    _delivery = null;
    for (final listener in [..._listeners.keys]) {
      final value = _value;
      if (value == null || listener.isPaused || !_listeners.containsKey(listener)) continue;
      if (identical(value, _listeners[listener])) continue;
      _listeners[listener] = value;
      listener.addSync(value);
    }
  }
}
