import 'dart:async';

import 'connection.dart';
import 'errors.dart';
import 'state_stream.dart';
import 'subscription.dart';
import 'values.dart';

/// The result of a query, at first and after the commits that change it. Each event is the complete
/// result, as an unmodifiable list.
///
/// It is subscribed while it has a listener, and can be listened to any number of times. A late
/// listener starts with the current rows, and a paused one gets only the latest when it resumes.
/// Create it once, for example in `initState`, rather than in `build`.
///
/// A lost connection is no error: the query resumes by itself. If the server ends the query, the
/// stream ends with a [KalamException]. After a sign-out or a change of user, its code is
/// `AUTH_REQUIRED`; listen again to get the new user's rows. If the login is ended elsewhere, it is
/// `PERMISSION_DENIED`.
final class LiveQuery<T> extends Stream<List<T>> {
  LiveQuery._(this._feed, this._convert);

  final _Feed _feed;
  final T Function(KalamRow) _convert;
  final _results = Expando<List<T>>();

  /// The current result. Null until it has loaded, and without a listener.
  List<T>? get rows => switch (_feed.rows.value) {
    final rows? => _convertAll(rows),
    null => null,
  };

  /// The server's warnings about the query. They may quote users' values.
  List<String> get warnings => [...?_feed.subscription?.warnings];

  /// The number of the user's groups that a query over all groups does not follow at present.
  int get omittedGroups => _feed.subscription?.omittedGroups ?? 0;

  /// Why the query has to wait, such as `SUBSCRIPTION_LIMIT`. The client's `status` reports the
  /// problems of the connection.
  KalamException? get waitReason => _feed.subscription?.waitReason;

  /// Extends the window of a query with ORDER BY and LIMIT by [count] rows, which are then kept up
  /// to date too. From then on, new rows at its start no longer push old ones out, even if they
  /// arrive while the client is disconnected. Returns whether there are more to load.
  ///
  /// At the server's limit, 1,000 rows by default, it loads the rows that fit and returns false, and
  /// new rows push old ones out again. Once the last listener has cancelled, the next one starts
  /// with the query's own LIMIT.
  Future<bool> loadOlder(int count) async {
    if (count < 1) throw invalidParameter('the number of rows must be positive, got $count');
    final subscription = _feed.subscription;
    if (subscription == null) throw invalidParameter('listen to the query before loadOlder');
    return subscription.loadOlder(count);
  }

  /// Returns the same live query with converted rows. A row is converted once, so an unchanged row
  /// stays the identical object. If [convert] throws, that result is an error event, and the query
  /// goes on.
  LiveQuery<R> mapRows<R>(R Function(T row) convert) {
    final converted = Expando<List<R>>();
    return LiveQuery._(_feed, (row) => (converted[row] ??= [convert(_convert(row))]).single);
  }

  List<T> _convertAll(List<KalamRow> rows) =>
      _results[rows] ??= List.unmodifiable(rows.map(_convert));

  @override
  bool get isBroadcast => true;

  @override
  StreamSubscription<List<T>> listen(
    void Function(List<T> rows)? onData, {
    Function? onError,
    void Function()? onDone,
    bool? cancelOnError,
  }) => _feed.rows.stream
      .map(_convertAll)
      .listen(onData, onError: onError, onDone: onDone, cancelOnError: cancelOnError);
}

LiveQuery<KalamRow> newLiveQuery(Connection connection, LiveRequest request) =>
    LiveQuery._(_Feed(connection, request), (row) => row);

/// Runs one subscription for all listeners of a live query and of its mapped forms.
final class _Feed {
  _Feed(this._connection, this._request);

  final Connection _connection;
  final LiveRequest _request;
  late final rows = StateStream<List<KalamRow>>(onListen: _start, onIdle: _stop);
  Subscription? subscription;

  void _start() {
    subscription ??= Subscription(
      _connection,
      _request,
      onRows: (result) => rows.value = result,
      onError: _fail,
    );
  }

  void _stop() {
    subscription?.end();
    subscription = null;
    rows.value = null;
  }

  void _fail(KalamException error) {
    if (error.isRefusal) rows.value = null; // the next user must not get them
    rows.end(_connection.login.transport.isClosed ? null : error);
    _stop();
  }
}
