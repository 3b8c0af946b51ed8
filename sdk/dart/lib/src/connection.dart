import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'errors.dart';
import 'login.dart';
import 'options.dart';
import 'state_stream.dart';
import 'subscription.dart';
import 'values.dart';
import 'warnings.dart';

/// The state of the WebSocket, which is open while a live query has a listener.
final class ConnectionStatus {
  const ConnectionStatus({required this.connected, this.error});

  final bool connected;

  /// Why the connection was lost. Null if it is open, not needed or paused.
  final KalamException? error;
}

/// One attempt to connect, and its socket. The events of a replaced one are ignored.
final class _Link {
  _Link(this.session, this.http);

  final Session session;
  final HttpClient http;
  WebSocket? socket;
  String? token;

  /// Whether the server has accepted the token.
  bool isOpen = false;
  int unansweredPings = 0;

  /// The time limit for opening, and then the next ping.
  Timer? timer;
}

/// The client's one WebSocket. It is opened again whenever it is lost.
final class Connection {
  Connection(this.login, this.log);

  static const _openTimeout = Duration(seconds: 10);
  static const _idleTimeout = Duration(seconds: 1);
  static const _wakeTimeout = Duration(seconds: 3);
  static const _maxUnansweredPings = 2;

  /// How long a backlog of messages may keep the app from drawing.
  static const _maxBusyTime = Duration(milliseconds: 8);

  final Login login;
  final WarningLog log;
  final status = StateStream<ConnectionStatus>()..value = const ConnectionStatus(connected: false);
  final _subscriptions = <Subscription>{};
  final _byId = <String, Subscription>{};
  _Link? _link;
  Timer? _reconnect;
  Timer? _idle;
  String? _expiredToken;
  var _lastId = 0;
  var _failures = 0;
  var _suspensions = 0;
  var _isPaused = false;

  KalamOptions get options => login.transport.options;
  bool get isOpen => _link?.isOpen ?? false;

  void add(Subscription subscription) {
    if (login.transport.isClosed) throw clientClosed();
    _subscriptions.add(subscription);
    _idle?.cancel();
    subscription.start();
    _connectIfNeeded();
  }

  void remove(Subscription subscription) {
    if (!_subscriptions.remove(subscription) || _subscriptions.isNotEmpty) return;
    // The next screen's queries can often use the same socket.
    isOpen ? _idle = Timer(_idleTimeout, _disconnect) : _disconnect();
  }

  String assignId(Subscription subscription) {
    final id = 's${++_lastId}';
    _byId[id] = subscription;
    return id;
  }

  void releaseId(String? id) => _byId.remove(id);

  void send(Json message) {
    final socket = _link?.socket;
    if (socket?.readyState == WebSocket.open) socket!.add(jsonEncode(message));
  }

  /// Ends all live queries, and the socket.
  void endAll(KalamException error) {
    _disconnect();
    for (final subscription in [..._subscriptions]) {
      subscription.end(error);
    }
  }

  /// Stays disconnected while the login is replaced, since the server would end the live queries
  /// of the old one.
  Future<T> suspendDuring<T>(Future<T> Function() replaceLogin) async {
    _suspensions++;
    _disconnect();
    try {
      return await replaceLogin();
    } finally {
      _suspensions--;
      _connectIfNeeded();
    }
  }

  void pause() {
    _isPaused = true;
    _disconnect();
  }

  /// Connects at once, or finds out soon whether the socket still works.
  void wake() {
    _isPaused = false;
    _failures = 0;
    if (_link case _Link(isOpen: true) && final link) {
      link.unansweredPings = _maxUnansweredPings - 1;
      _ping(link, _wakeTimeout < options.pingInterval ? _wakeTimeout : options.pingInterval);
    } else {
      _disconnect(status.value?.error);
      _connectIfNeeded();
    }
  }

  void _connectIfNeeded() {
    if (_link != null || _subscriptions.isEmpty || _isPaused || _suspensions > 0) return;
    if (_reconnect?.isActive ?? false) return;
    unawaited(_run(_link = _Link(login.bind(), options.httpClient())));
  }

  Future<void> _run(_Link link) async {
    try {
      final token = link.token = await link.session.token(refused: _expiredToken);
      if (_link != link) return;
      link.timer = Timer(
        _openTimeout,
        () => _lost(link, unreachable('the server did not respond')),
      );
      final url = '${login.transport.url.replaceFirst('http', 'ws')}/v1/ws';
      final socket = link.socket = await WebSocket.connect(url, customClient: link.http);
      socket.done.ignore(); // the loop below ends too
      if (_link != link) return socket.close().ignore();
      _authenticate(token);
      final busy = Stopwatch()..start();
      await for (final message in socket) {
        if (_link == link && login.isOutside) await login.recheck();
        if (_link == link) _receive(link, jsonDecode(message as String) as Json);
        if (busy.elapsed > _maxBusyTime) await Future<void>.delayed(Duration.zero, busy.reset);
      }
      _closed(link, socket.closeReason);
    } on KalamException catch (error) {
      // A gateway's response to a refresh says nothing about the login.
      _lost(link, error, reconnect: error.worthRetry || error.isForeign);
    } on Object catch (error) {
      _lost(link, unreachable('the connection failed; check the network and the URL', error));
    }
  }

  void _authenticate(String? token) => send({
    'type': 'authenticate',
    'method': 'jwt',
    'token': token,
    'features': ['append'],
  });

  void _receive(_Link link, Json frame) {
    link.unansweredPings = 0;
    if (frame['reason'] == 'access_revoked') _checkLogin(link);
    if (frame['subscription_id'] case final id?) return _byId[id]?.handle(frame);
    switch (frame['type']) {
      case 'auth_success' when !link.isOpen:
        link.isOpen = true;
        _failures = 0;
        _schedulePing(link, options.pingInterval);
        status.value = const ConnectionStatus(connected: true);
        for (final subscription in [..._subscriptions]) {
          subscription.start();
        }
      case 'auth_expiring':
        // If this fails, the server closes the socket, and opening another reports the error.
        _renewToken(link).ignore();
      case 'auth_error' || 'error':
        final error = serverError(frame);
        _lost(link, error, reconnect: error.retryable);
    }
  }

  Future<void> _renewToken(_Link link) async {
    final token = await link.session.token(refused: link.token);
    if (_link == link && token != link.token) _authenticate(link.token = token);
  }

  /// Finds out whether the server has ended the login, which the app then learns from `onChange`.
  void _checkLogin(_Link link) {
    if (!login.isOutside) link.session.token(refused: link.token).ignore();
  }

  void _ping(_Link link, Duration nextIn) {
    link.unansweredPings++;
    send({'type': 'ping'});
    _schedulePing(link, nextIn);
  }

  /// Unanswered pings count, not the time, which goes in leaps for an app in the background.
  void _schedulePing(_Link link, Duration after) {
    link.timer?.cancel();
    link.timer = Timer(after, () {
      if (link.unansweredPings < _maxUnansweredPings) return _ping(link, options.pingInterval);
      _lost(link, unreachable('the server stopped responding to pings'));
    });
  }

  void _closed(_Link link, String? reason) {
    Object? json;
    try {
      json = jsonDecode(reason ?? '');
    } on FormatException {
      json = null; // the text of a proxy
    }
    if (json case {'code': String()} && final Json error) {
      return _lost(link, serverError(error), reconnect: error['reconnect'] == true);
    }
    _lost(link, unreachable('the connection was lost'));
  }

  void _lost(_Link link, KalamException error, {bool reconnect = true}) {
    if (_link != link) return;
    if (link.token != null && error.code == 'TOKEN_EXPIRED') {
      _expiredToken = link.token;
      reconnect = true;
    } else if (link.token != null && (error.isRefusal || error.code == 'PERMISSION_DENIED')) {
      _checkLogin(link);
    }
    if (!reconnect || _subscriptions.isEmpty) return endAll(error);
    _disconnect(error);
    _reconnect = Timer(options.backoff(++_failures), _connectIfNeeded);
  }

  void _disconnect([KalamException? error]) {
    final link = _link;
    _link = null;
    for (final timer in [link?.timer, _reconnect, _idle]) {
      timer?.cancel();
    }
    link?.socket?.close(WebSocketStatus.normalClosure).ignore();
    link?.http.close(force: true);
    for (final subscription in _subscriptions) {
      subscription.detach();
    }
    if (status.value case final old? when old.connected || old.error != error) {
      status.value = ConnectionStatus(connected: false, error: error);
    }
  }
}
