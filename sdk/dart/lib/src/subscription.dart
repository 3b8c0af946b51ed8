import 'dart:async';

import 'connection.dart';
import 'cursor.dart';
import 'errors.dart';
import 'login.dart';
import 'options.dart';
import 'row_set.dart';
import 'values.dart';
import 'window.dart';

/// What the app has asked for. `fields` are those of the message `subscribe`.
typedef LiveRequest = ({Json fields, int? lastRows, int? batchSize, List<String>? key});

/// Keeps the result of one live query, across connections, for one user.
///
/// [onRows] gets the result only when it is complete and at the end of a commit. While a new
/// snapshot loads, the app keeps the rows that it has. The list is built once for all commits that
/// arrive in one turn of the event loop.
final class Subscription {
  Subscription(this._connection, this._request, {required this.onRows, required this.onError}) {
    unawaited(_join(_connection.login.bind()));
  }

  /// How often a result is loaded again, with no commit in between, before it is given up.
  static const _maxReloads = 3;
  static const _maxCommitChanges = 1 << 20;

  final Connection _connection;
  final LiveRequest _request;
  final void Function(List<KalamRow>) onRows;
  final void Function(KalamException) onError;
  final cursor = Cursor();
  final warnings = <String>{};
  int omittedGroups = 0;

  /// Why the query is waiting to be accepted.
  KalamException? waitReason;

  final _window = Window();
  final _commit = <Change>[];
  Change? _lastChange;
  Schema? _schema;
  RowSet? _rows;

  /// The id on the current socket, if it has been sent there.
  String? _id;
  Timer? _retry;
  var _failures = 0;
  var _reloads = 0;
  var _hasSnapshot = false;

  /// Whether the server has sent its `ready` batch, after a snapshot or a resume.
  var _isReady = false;

  /// Whether the result is held back until rows that the app had are loaded again.
  var _isRegaining = false;

  /// The rows of an extended window before a new snapshot, until one of them is found again.
  Set<String>? _previousIds;

  /// Set while there are commits that [onRows] has not got.
  Timer? _publication;
  var _isEnded = false;

  Future<void> _join(Session session) async {
    try {
      if (_connection.login.transport.isClosed) throw clientClosed();
      await session.ready();
      session.check();
      if (!_isEnded) _connection.add(this);
    } on KalamException catch (error) {
      _retryOrEnd(error, () => unawaited(_join(session)));
    }
  }

  /// Subscribes, if the socket is open and no retry is pending.
  void start() {
    if (_id != null || _isEnded || (_retry?.isActive ?? false) || !_connection.isOpen) return;
    if (cursor.value == null || _window.isExtended) _discardRows();
    final options = {
      ...cursor.options,
      'last_rows': ?_request.lastRows,
      'batch_size': ?_request.batchSize,
    };
    _connection.send({
      'type': 'subscribe',
      'subscription': {
        'id': _id = _connection.assignId(this),
        ..._request.fields,
        'options': options,
      },
    });
  }

  /// Forgets what belongs to the socket.
  void detach() {
    _connection.releaseId(_id);
    _id = null;
    _lastChange = null;
    _isReady = false;
    _commit.clear();
    if (_window.isWaiting) _discardRows();
  }

  void end([KalamException? error]) {
    if (_isEnded) return;
    _isEnded = true;
    _flush();
    _retry?.cancel();
    _unsubscribe();
    _connection.remove(this);
    _window.fail(error ?? KalamException('CANCELLED', 'the live query was cancelled'));
    if (error != null) onError(error);
  }

  Future<bool> loadOlder(int count) {
    final hasMore = _window.loadOlder(count);
    _requestOlder();
    return hasMore;
  }

  /// Takes a message about this subscription.
  void handle(Json frame) {
    try {
      _dispatch(frame);
    } on Inconsistent catch (error) {
      if (++_reloads <= _maxReloads) return _reload();
      end(KalamException('INTERNAL', 'the live query keeps getting ${error.problem}'));
    } on KalamException catch (error) {
      end(error);
    } on Object catch (error) {
      end(notFromServer(error));
    }
  }

  void _dispatch(Json frame) {
    switch (frame['type']) {
      case 'subscription_ack':
        waitReason = null;
        omittedGroups = frame['omitted_groups'] as int? ?? 0;
        warnings
          ..clear()
          ..addAll(_connection.log.read(frame));
        // The history does not say what an ALTER TABLE has done to the rows.
        if (_adoptSchema(frame) && _hasSnapshot) return _reload();
        if (_hasSnapshot && cursor.spansGroups) _noteReady(); // it resumes without a batch
      case 'schema':
        if (_adoptSchema(frame)) _commit.clear(); // a commit that had begun is sent again
      case 'warning':
        warnings.addAll(_connection.log.read(frame));
      case 'initial_data_batch':
        _batch(listOf(frame['rows']), frame['batch_control'] as Json);
      case 'change':
        _change(_lastChange = Change(frame));
      case 'append':
        if (_lastChange?.append == null) throw Inconsistent('an append that continues nothing');
        _change(_lastChange!.continuedBy(frame));
      case 'progress':
        omittedGroups = frame['omitted_groups'] as int? ?? 0;
        if (_hasSnapshot && _commit.isEmpty) cursor.advance(frame['cursor'], frame['seq']);
      case 'resync':
        _discardRows();
      case 'unsubscribed':
        if (_hasSnapshot && _commit.isEmpty) cursor.advance(frame['cursor'], null);
        _refused(_endOf(frame['reason']));
      case 'error':
        _refused(serverError(frame));
    }
  }

  /// Reports whether the columns or the table were altered.
  bool _adoptSchema(Json frame) {
    final before = _schema?.fingerprint;
    final schema = _schema = Schema(frame, _request.key);
    _rows?.schema = schema;
    return before != null && before != schema.fingerprint;
  }

  void _batch(List<Json> batch, Json control) {
    final rows = _rows ??= RowSet(_schema!, _request.lastRows);
    // Rows that were asked for before a resync may arrive after it.
    if (_window.isWaiting || (_hasSnapshot && batch.isNotEmpty)) {
      return _older(rows, batch, hasMore: control['has_more'] == true);
    }
    rows.addAll(batch);
    if (control['status'] != 'ready') return _send('next_batch');
    _noteReady();
    if (_hasSnapshot) return; // it has resumed
    _hasSnapshot = true;
    cursor.advance(control['cursor'], control['last_seq_id']);
    rows.seal(sort: cursor.spansGroups && rows.schema.key.contains(ownerColumn));
    _isRegaining = _window.isWaiting;
    _publish();
  }

  void _noteReady() {
    _isReady = true;
    _failures = 0;
    _requestOlder();
  }

  void _older(RowSet rows, List<Json> batch, {required bool hasMore}) {
    try {
      rows
        ..addAll(batch)
        ..seal(sort: false);
    } on KalamException {
      throw Inconsistent('older rows that are already in the result');
    }
    _window.answered(fits: true);
    _continueWindow(hasMore: hasMore);
  }

  /// Asks for the rows that are still missing after a response to `load_older`. New rows may have
  /// pushed the previous ones far back while the client was disconnected.
  void _continueWindow({required bool hasMore}) {
    final previous = hasMore && !_window.isFull ? _previousIds : null;
    final missing = previous == null ? 0 : _rows!.countMissing(previous);
    if (missing == 0 || missing < previous!.length) _previousIds = null;
    _window.require(missing);
    _isRegaining = missing > 0 || _window.isBisecting;
    _publish();
    if (!_isRegaining) _window.completeCalls(hasMore: hasMore);
    _requestOlder();
  }

  void _change(Change change) {
    if (!_hasSnapshot) throw Inconsistent('a change before the snapshot');
    if (cursor.covers(change)) return;
    if (_commit.length >= _maxCommitChanges) {
      throw KalamException(
        'RESULT_TOO_LARGE',
        'a commit has more than $_maxCommitChanges changes; narrow the query with WHERE',
      );
    }
    _commit.add(change);
    if (!change.endsCommit) return;
    final publication = _publication;
    _publication = null; // half a commit must not be published if a change does not fit
    _commit.forEach(_rows!.apply);
    _publication = publication;
    cursor.commit(change);
    _reloads = 0;
    if (_window.keepsRows && _commit.any((c) => c.type == 'insert' && c.position == 0)) {
      final pushedOut = _commit.where((c) => c.type == 'delete').length;
      _window.grow(pushedOut);
      _isRegaining |= pushedOut > 0;
      _requestOlder();
    }
    _commit.clear();
    _publication ??= Timer(Duration.zero, _flush);
  }

  void _flush() {
    if (_publication != null) _publish();
  }

  void _publish() {
    _publication?.cancel();
    _publication = null;
    if (!_isRegaining) onRows(_rows!.toList());
  }

  void _requestOlder() {
    if (!_isReady) return;
    if (_window.takeRequest() case final count?) _send('load_older', {'count': count});
  }

  void _refused(KalamException error) {
    const aboutWindow = {'INVALID_PARAMETER', 'LIVE_UNSUPPORTED_QUERY', 'UNSUPPORTED'};
    if (_window.isWaiting && aboutWindow.contains(error.code)) {
      error.code == 'INVALID_PARAMETER' ? _window.answered(fits: false) : _window.fail(error);
      return _continueWindow(hasMore: _window.isBisecting);
    }
    detach();
    if (error.code == 'CURSOR_TOO_OLD' && cursor.value != null) return _reload();
    _retryOrEnd(error, start);
  }

  void _retryOrEnd(KalamException error, void Function() retry) {
    // A slot becomes free when another live query of the user ends, on any device.
    if (_isEnded || !(error.worthRetry || error.code == 'SUBSCRIPTION_LIMIT')) return end(error);
    waitReason = error;
    _retry = Timer(_connection.options.backoff(++_failures), retry);
  }

  void _reload() {
    _unsubscribe();
    _discardRows();
    start();
  }

  void _discardRows() {
    _flush();
    if (_window.isExtended) _previousIds ??= _rows?.ids;
    cursor.clear();
    _window.reset();
    _commit.clear();
    _rows = null;
    _hasSnapshot = _isReady = false;
  }

  void _unsubscribe() {
    if (_id != null) _send('unsubscribe');
    detach();
  }

  void _send(String type, [Json fields = const {}]) =>
      _connection.send({'type': type, 'subscription_id': _id, ...fields});
}

KalamException _endOf(Object? reason) {
  final (code, cause) = switch (reason) {
    'table_dropped' => ('TABLE_NOT_FOUND', 'its table was dropped'),
    'schema_changed' => ('CANCELLED', 'its table was altered'),
    'table_truncated' => ('CANCELLED', 'its table was truncated'),
    'access_revoked' => ('PERMISSION_DENIED', 'you are no longer allowed to read its rows'),
    'slow_consumer' => ('SLOW_CONSUMER', 'the client fell too far behind'),
    'shutting_down' => ('SHUTTING_DOWN', 'the server is shutting down'),
    'moved' => ('NOT_LEADER', 'its rows have moved to another node'),
    _ => ('CANCELLED', 'the server gave the reason "$reason"'),
  };
  return KalamException(code, 'the live query ended because $cause');
}
