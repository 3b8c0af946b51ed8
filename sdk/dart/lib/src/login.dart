import 'dart:async';

import 'errors.dart';
import 'login_store.dart';
import 'request.dart';
import 'secrets.dart';
import 'state_stream.dart';
import 'token_source.dart';
import 'transport.dart';
import 'user.dart';
import 'warnings.dart';

/// Keeps the tokens of the signed-in user, in memory and in the app's store.
///
/// * The [epoch] increases when the user signs out or is replaced. An operation notes it when the
///   app starts it, and gets tokens only while it is unchanged, so it never runs as anyone else.
/// * Nothing is sent or stored until the store has been read. A guest has no other credential, so
///   a failed read must not look like a missing login.
/// * A new guest, or a user who replaces another in the store, is signed in only once stored.
///   Otherwise a restart would lose the guest, or bring the previous user back.
/// * Sign-ins and sign-outs are numbered, so that a slow one does not undo a later one.
final class Login {
  Login(this.transport, this._log, LoginStore? store, TokenSource? source) {
    final timeout = transport.options.requestTimeout;
    _store = store == null ? null : GuardedStore(store, timeout);
    _outside = source == null ? null : OutsideTokens(source, timeout, _outsideUserChanged);
    _isLoaded = store == null;
    if (store == null && source == null) state.value = const AuthState(null);
  }

  static const _maxRenewAhead = Duration(seconds: 30);

  final Transport transport;
  final WarningLog _log;
  late final GuardedStore? _store;
  late final OutsideTokens? _outside;
  late final state = StateStream<AuthState>(onListen: _findState);

  /// Called when the epoch has ended, with the error for its operations.
  void Function(KalamException error)? onEnd;

  /// Called when there are new tokens, or the token source has a new user.
  void Function()? onTokens;

  int epoch = 0;
  Tokens? tokens;

  /// The tokens that will replace [tokens] once they are stored.
  Tokens? _candidate;

  /// The owners whose tokens may be in the store. After a failed write there can be several.
  var _storedOwners = <String>{};
  DateTime? _renewAt;
  var _isLoaded = false;
  var _lastStarted = 0;
  var _lastApplied = 0;
  Future<void>? _loading;
  Future<void>? _refreshing;
  final _signIns = <Future<void>>{};

  bool get hasStore => _store != null;
  bool get isOutside => _outside != null;

  /// Returns the credentials for an operation that starts now.
  ///
  /// Without a login it fails, unless [orVisitor] is set. Under `kalam dev`, the server would run a
  /// request without credentials as root.
  Session bind({bool orVisitor = false}) => Session._(this, orVisitor);

  /// Reads the store, unless that has already succeeded.
  Future<void> load() async {
    if (!_isLoaded) await (_loading ??= _read().whenComplete(() => _loading = null));
  }

  Future<void> _read() async {
    final stored = await _store!.read(Tokens.decode);
    if (_isLoaded) return; // the user has signed out meanwhile
    _isLoaded = true;
    _storedOwners = {?stored?.owner};
    _keep(stored, isNew: false);
  }

  /// Returns the signed-in user. Only with a token source does it ask the server.
  Future<KalamUser?> restore() async {
    await load();
    if (_outside != null) {
      final session = bind(orVisitor: true);
      if (await session.token() == null) {
        _announce(null);
      } else if (state.value?.user == null) {
        await fetchUser(session);
      }
    }
    return state.value?.user;
  }

  void _findState() {
    if (transport.isClosed) return state.end();
    if (state.value != null) return;
    restore().then<void>((_) {}).onError<KalamException>((error, _) {
      if (state.value != null) return;
      error.isRefusal ? _announce(null, error) : state.addError(error);
    }).ignore();
  }

  /// Asks the server for the account, and passes changes on to the listeners and the store.
  Future<KalamUser> fetchUser(Session session) async {
    final response = await session.send(Request('GET', '/v1/api/auth/me', brief: true));
    final user = response.read(KalamUser.fromJson);
    session.check();
    tokens = tokens?.copyWith({'user': response.read((json) => json)});
    _announce(user);
    await _saveOrWarn();
    return user;
  }

  /// Repeats a read or write of the store that has failed.
  void wake() {
    if (state.hasListener) _findState();
    if (_isLoaded) unawaited(_saveOrWarn());
  }

  /// Notices if the token source has another user by now. It asks at most once a second.
  Future<void> recheck() async {
    if (_outside case OutsideTokens(isRecent: false) && final outside) await outside.ask();
  }

  void _outsideUserChanged({required bool isFirst}) {
    if (!isFirst) _endEpoch(loginChanged());
    if (_outside!.token == null) return _announce(null);
    state.value = null;
    if (state.hasListener) _findState();
    onTokens?.call();
  }

  /// Gets new tokens, or joins the refresh that is running.
  Future<void> refresh() {
    if (_outside case final outside?) return outside.ask(expired: true);
    late final Future<void> running;
    return _refreshing ??= running = _refresh().whenComplete(() {
      if (identical(_refreshing, running)) _refreshing = null;
    });
  }

  /// A server that rotates refresh tokens ends the login when one is used again, unless it comes
  /// with the same id. So the id is stored before the request, and stays until new tokens arrive.
  Future<void> _refresh() async {
    var old = tokens ?? (throw notSignedIn());
    if (old.refreshId == null) old = tokens = old.copyWith({'refresh_id': newSecret()});
    await (old.rotates ? _save() : _saveOrWarn());
    bool isCurrent() => tokens?.refreshId == old.refreshId;
    if (!isCurrent()) return;
    try {
      final renewed = await _postRefresh(old);
      if (!isCurrent()) return;
      _keep(renewed);
    } on KalamException catch (error) {
      // A new password or an upgrade ends the old login before its response has arrived.
      if (error.isRefusal) await Future.wait(_signIns);
      if (!isCurrent()) return;
      if (error.isRefusal) await _refused(error);
      rethrow;
    }
    await _saveOrWarn();
  }

  Future<Tokens> _postRefresh(Tokens old, {bool repeatable = true}) async {
    final json = {'refresh_token': old.refresh, 'refresh_id': ?old.refreshId};
    final response = await transport.send(Request.auth('refresh', json, repeatable: repeatable));
    return response.read((json) => Tokens({'refresh_token': old.refresh, ...json}));
  }

  Future<void> _refused(KalamException error) async {
    // A guest has no other credential, and its tokens work again after a suspension.
    if (!tokens!.user.isGuest || error.code != 'ACCOUNT_SUSPENDED') tokens = null;
    _endEpoch(error);
    _announce(null, error);
    await _saveOrWarn();
  }

  /// Returns a new access token, or null if there is no login or the server has ended it. It is
  /// for the routes that also work without a login, since those ignore an expired token.
  Future<String?> freshToken() async {
    await load();
    if (tokens == null) return null;
    final before = epoch;
    try {
      await refresh();
    } on KalamException catch (error) {
      if (!error.isRefusal) rethrow;
      return null;
    }
    if (epoch != before) throw loginChanged();
    return tokens?.access;
  }

  /// Sends the request that [prepare] returns, and switches to the login in its response.
  /// [newPassword] is the password that the request gives to the signed-in user, if any.
  Future<Response> signIn(FutureOr<Request> Function() prepare, {String? newPassword}) async {
    if (isOutside) {
      throw KalamException('UNSUPPORTED', 'this client has getToken; sign in at its provider');
    }
    final number = ++_lastStarted;
    await load();
    final request = await prepare();
    final ended = Completer<void>();
    _signIns.add(ended.future);
    try {
      final response = await _sendSignIn(request, newPassword);
      await _switchTo(response.read(Tokens.new), number);
      return response;
    } finally {
      _signIns.remove(ended.future);
      ended.complete();
    }
  }

  /// If a new password was set but the response was lost, the old login has ended. This then signs
  /// in by the user's id, since an address may belong to another account.
  Future<Response> _sendSignIn(Request request, String? newPassword) async {
    final user = tokens?.user.id;
    try {
      return await transport.send(request);
    } on KalamException catch (error) {
      final mayHaveRun = error.isForeign || restartCodes.contains(error.code);
      if (!mayHaveRun || user == null || newPassword == null) rethrow;
      final login = Request.auth('login', {
        'user': user,
        'password': newPassword,
      }, repeatable: true);
      try {
        return await transport.send(login);
      } on KalamException catch (cause) {
        throw KalamException(
          error.code,
          'the server did not confirm the new password; try again, or sign in with it if you have '
          'been signed out',
          cause: cause,
        );
      }
    }
  }

  Future<void> _switchTo(Tokens next, int number) async {
    if (number < _lastApplied) {
      if (next.owner == (_candidate ?? tokens)?.owner) return;
      throw loginChanged();
    }
    _lastApplied = number;
    final isNewUser = next.owner != tokens?.owner;
    final mustStore =
        isNewUser && (next.user.isGuest || _storedOwners.any((owner) => owner != next.owner));
    _candidate = next;
    try {
      await (mustStore ? _save() : _saveOrWarn());
    } on KalamException {
      if (identical(_candidate, next)) _candidate = null;
      unawaited(_saveOrWarn()); // the failed write may have taken effect
      rethrow;
    }
    if (!identical(_candidate, next)) throw loginChanged();
    _candidate = null;
    _refreshing = null;
    if (isNewUser) _endEpoch(loginChanged());
    _keep(next);
  }

  /// Ends the login here at once, and then in the store and on the server.
  Future<void> signOut({required bool everywhere}) async {
    final number = ++_lastStarted;
    KalamException? readError;
    if (!_isLoaded) {
      // Signing out is the way to get rid of a login that can never be read.
      await load().onError<KalamException>((error, _) {
        _storedOwners = {'unknown'};
        if (error.retryable || everywhere) readError = error;
      });
      _isLoaded = true;
    }
    final old = tokens;
    final outsideToken = _outside?.token;
    if (number > _lastApplied) _lastApplied = number;
    _candidate = null;
    _outside?.signOut();
    _endEpoch(loginChanged());
    _keep(null);
    await Future.wait([
      _save(),
      if (readError case final error?) Future<void>.error(error), // the server was not notified
      if (old != null) _endOnServer(old, everywhere),
      if (outsideToken != null && everywhere) _postLogout(outsideToken, everywhere),
    ]);
  }

  Future<void> _endOnServer(Tokens old, bool everywhere) async {
    try {
      return await _postLogout(old.access, everywhere);
    } on KalamException catch (error) {
      if (!error.isRefusal) rethrow;
    }
    try {
      await _postLogout((await _postRefresh(old, repeatable: false)).access, everywhere);
    } on KalamException catch (error) {
      // After a refusal this login has ended, but the user's others may not have.
      if (!error.isRefusal || everywhere) rethrow;
    }
  }

  Future<void> _postLogout(String bearer, bool everywhere) async {
    final request = Request.auth('logout', {if (everywhere) 'everywhere': true}, bearer: bearer);
    (await transport.send(request)).confirm();
  }

  void _endEpoch(KalamException error) {
    epoch++;
    _refreshing = null;
    transport.endWaits();
    onEnd?.call(error);
  }

  void _keep(Tokens? next, {bool isNew = true}) {
    tokens = next;
    final now = DateTime.now();
    final left = next?.expiresAt.difference(now) ?? Duration.zero;
    final ahead = left ~/ 5 < _maxRenewAhead ? left ~/ 5 : _maxRenewAhead;
    // If a new token seems to have expired, the clocks differ, and the server decides.
    _renewAt = left > Duration.zero || !isNew ? now.add(left - ahead) : null;
    _announce(next?.user);
    if (next != null) onTokens?.call();
  }

  void _announce(KalamUser? user, [KalamException? error]) {
    if (state.value == null || state.value?.user != user) state.value = AuthState(user, error);
  }

  Future<void> _save() async {
    Tokens? written;
    await _store?.write(() {
      written = _candidate ?? tokens;
      _storedOwners = {..._storedOwners, ?written?.owner};
      return written?.encode();
    });
    _storedOwners = {?written?.owner};
  }

  Future<void> _saveOrWarn() =>
      _save().onError<KalamException>((error, _) => _log.warn(error.message));
}

/// The login as it was when an operation started.
final class Session implements Credentials {
  Session._(this._login, this._orVisitor) : _epoch = _login.epoch {
    // The operation belongs to whoever the token source returns now.
    _firstAnswer = _login._outside?.ask().then((_) {
      _epoch = _login.epoch;
    })?..ignore();
  }

  final Login _login;
  final bool _orVisitor;
  int _epoch;
  Future<void>? _firstAnswer;

  /// Completes once the operation's user is known, without asking the server.
  Future<void> ready() => _login.isOutside ? token() : _login.load();

  /// Whether the operation's user is still signed in.
  bool get isCurrent => _epoch == _login.epoch;

  void check() {
    if (!isCurrent) throw loginChanged();
  }

  @override
  Future<void> confirmUser() async {
    check();
    await _login._outside?.ask();
    check();
  }

  Future<Response> send(Request request) => _login.transport.send(request, credentials: this);

  @override
  bool canReplaceToken(String code) =>
      code == 'TOKEN_EXPIRED' ||
      (!_login.isOutside && const {'INVALID_CREDENTIALS', 'ACCOUNT_SUSPENDED'}.contains(code));

  @override
  Future<String?> token({String? refused}) async {
    final outside = _login._outside;
    final token = await (outside == null ? _ownToken(refused) : _outsideToken(outside, refused));
    check();
    return token == null && !_orVisitor ? throw notSignedIn() : token;
  }

  Future<String?> _ownToken(String? refused) async {
    await _login.load();
    check();
    final current = _login.tokens;
    if (current == null) return null;
    final isDue = _login._renewAt?.isBefore(DateTime.now()) ?? false;
    if (isDue || current.access == refused) await _login.refresh();
    return _login.tokens?.access;
  }

  Future<String?> _outsideToken(OutsideTokens outside, String? refused) async {
    final firstAnswer = _firstAnswer;
    _firstAnswer = null;
    await firstAnswer;
    if (firstAnswer == null || (refused != null && refused == outside.token)) {
      check();
      await outside.ask(expired: refused != null && refused == outside.token);
    }
    if (refused != null && refused == outside.token) {
      throw KalamException('TOKEN_EXPIRED', 'the token has expired, and getToken has no other');
    }
    return outside.token;
  }
}
