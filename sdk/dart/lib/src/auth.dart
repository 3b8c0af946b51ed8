import 'dart:async';

import 'connection.dart';
import 'errors.dart';
import 'login.dart';
import 'request.dart';
import 'secrets.dart';
import 'user.dart';
import 'values.dart';

/// A provider that the server offers for sign-in.
final class SignInProvider {
  SignInProvider._(Json json)
    : name = json['name'] as String,
      kind = json['provider'] as String,
      isLinked = json['linked'] == true;

  final String name;

  /// `google`, `github`, `apple`, `microsoft` or `oidc`.
  final String kind;

  /// Whether the signed-in user has an identity there.
  final bool isLinked;
}

/// Signs users in and out, and changes their accounts. Each way needs its setting on the server.
///
/// If an account has a second factor, a call fails with `MFA_REQUIRED`; repeat it with a TOTP or
/// recovery code as `mfaCode`. With `askPassword`, a sign-in fails with `PASSWORD_REQUIRED` if an
/// account has the address but has not proven it, instead of creating another account.
final class KalamAuth {
  KalamAuth(this._login, this._connection);

  final Login _login;
  final Connection _connection;
  Future<KalamUser>? _newGuest;

  /// The last return from a provider, until its exchange has succeeded.
  ({Json fields, Session session})? _ticket;

  /// The signed-in user. Null if there is none, and until [restore] has completed.
  KalamUser? get user => _login.state.value?.user;

  /// Starts with the current state, once that is known, and reports each change. While the login
  /// store can't be read, it reports that error and no state.
  Stream<AuthState> get onChange => _login.state.stream;

  /// Reads the stored login, and returns its user without asking the server. If the store can't be
  /// read, it fails with `LOGIN_STORE_FAILED`, and the next operation reads it again. Only [signOut]
  /// replaces such a login; call it if the error is not `retryable`, since the login is damaged.
  Future<KalamUser?> restore() => _login.restore();

  /// Asks the server for the user's account, and updates [user].
  Future<KalamUser> me() => _login.fetchUser(_login.bind());

  /// Renews the tokens now; the client also does so by itself. With `getToken`, call it when the
  /// provider's user has changed, so that the previous user's live queries end at once.
  Future<void> refresh() async {
    await _login.load();
    await _login.refresh();
  }

  /// Signs in with a password, which the client does not keep. A guest is passed on to the server's
  /// `auth.on_sign_in`, and stays signed in if this fails.
  Future<KalamUser> signIn(String user, String password, {String? mfaCode}) async {
    final json = {'user': user, 'password': password, 'code': ?mfaCode};
    final response = await _login.signIn(() async {
      final bearer = _isGuest ? await _login.freshToken() : null;
      return Request.auth('login', json, bearer: bearer, repeatable: mfaCode == null);
    });
    return _resultOf(response).user;
  }

  /// Creates an account and signs in. A guest must use [upgradeGuest].
  Future<SignInResult> signUp(String user, String password, {String? email}) async => _resultOf(
    await _login.signIn(() async {
      if (_isGuest && await _login.freshToken() != null) {
        throw invalidParameter("signUp would lose the guest's rows; use upgradeGuest");
      }
      return Request.auth('signup', {'user': user, 'password': password, 'email': ?email});
    }),
  );

  /// Creates a guest, or returns the user who is already signed in, so an app can call it at each
  /// start. A guest has no way to sign in again, so this fails unless the login is stored.
  Future<KalamUser> signInAsGuest() =>
      _newGuest ??= _signInAsGuest().whenComplete(() => _newGuest = null);

  Future<KalamUser> _signInAsGuest() async {
    if (!_login.hasStore) throw invalidParameter('a guest needs a login store; pass one as store');
    await _login.load();
    final tokens = _login.tokens;
    if (tokens != null && (user == null || tokens.refreshExpiresAt.isBefore(DateTime.now()))) {
      await _login.refresh().onError<KalamException>((_, _) {}, test: (_) => _login.tokens == null);
    }
    return user ?? _resultOf(await _login.signIn(() => Request.auth('guest', {}))).user;
  }

  /// Gives a guest an address and a password. The id and the rows stay, and live queries resume.
  Future<SignInResult> upgradeGuest(String email, String password) => _replaceLogin('upgrade', {
    'email': email,
    'password': password,
  }, newPassword: user?.isGuest == false ? null : password).then(_resultOf);

  /// Asks for a mail with a sign-in code.
  Future<void> requestCode(String email) => _postAnonymously('code', {'email': email});

  /// Signs in with the code from a mail. A guest keeps their rows, unless the address already has
  /// an account.
  Future<SignInResult> confirmCode(
    String email,
    String code, {
    String? mfaCode,
    String? password,
    bool askPassword = false,
  }) => _replaceLogin('code/confirm', {
    'email': email,
    'code': code,
    ..._secondStep(mfaCode, password, askPassword),
  }).then(_resultOf);

  /// Lists the server's providers. It needs no login.
  Future<List<SignInProvider>> providers() async {
    final response = await _login
        .bind(orVisitor: true)
        .send(Request('GET', '/v1/api/auth/oauth', brief: true));
    return response.read((json) => [...listOf<Json>(json['providers']!).map(SignInProvider._)]);
  }

  /// Signs in with a provider in a browser, using PKCE. With [link], it adds the identity to the
  /// signed-in user's account. Returns null if the user has cancelled.
  ///
  /// [open] shows the URL, and returns the whole URL that the browser came back to, or null.
  /// [redirectTo] is the app's own URL, which the server's `auth.redirect_urls` must allow. After
  /// `MFA_REQUIRED` or `PASSWORD_REQUIRED`, continue with [finishSignIn].
  Future<SignInResult?> signInWithProvider(
    String name, {
    required String redirectTo,
    required Future<String?> Function(Uri url) open,
    String? prompt,
    String? loginHint,
    bool link = false,
    bool askPassword = false,
    String? mfaCode,
    String? password,
  }) async {
    final session = _login.bind(orVisitor: true);
    await session.ready();
    if (link && user == null) throw notSignedIn();
    _ticket = null;
    final verifier = newSecret();
    final returned = await open(
      Uri.parse('${_login.transport.url}/v1/api/auth/oauth/${Uri.encodeComponent(name)}').replace(
        queryParameters: {
          'redirect_to': redirectTo,
          'code_challenge': pkceChallenge(verifier),
          'prompt': ?prompt,
          'login_hint': ?loginHint,
        },
      ),
    );
    if (returned == null) return null;
    final fields = {'ticket': _ticketIn(returned), 'verifier': verifier, if (link) 'link': true};
    _ticket = (fields: {...fields, 'ask_password': askPassword}, session: session);
    return finishSignIn(mfaCode: mfaCode, password: password);
  }

  /// Repeats the last step of [signInWithProvider] with the missing code or password. Set
  /// [askPassword] to false to create a new account instead.
  Future<SignInResult> finishSignIn({String? mfaCode, String? password, bool? askPassword}) async {
    final ticket = _ticket ?? (throw invalidParameter('call signInWithProvider first'));
    ticket.session.check();
    final json = {...ticket.fields, ..._secondStep(mfaCode, password, askPassword)};
    final result = _resultOf(await _replaceLogin('exchange', json));
    _ticket = null;
    return result;
  }

  /// Signs in with the ID token from the device's own sign-in with Google or Apple, for which
  /// `nonce.hash` was the nonce. Apple gives the app a name only at the first sign-in, and an
  /// [authorizationCode], with which the server revokes the grant when the account is deleted.
  Future<SignInResult> signInWithIdToken(
    String provider, {
    required String idToken,
    required Nonce nonce,
    String? authorizationCode,
    String? givenName,
    String? familyName,
    bool link = false,
    String? mfaCode,
    String? password,
    bool askPassword = false,
  }) => _replaceLogin('exchange', {
    'provider': provider,
    'id_token': idToken,
    'nonce': nonce.secret,
    'authorization_code': ?authorizationCode,
    'given_name': ?givenName,
    'family_name': ?familyName,
    if (link) 'link': true,
    ..._secondStep(mfaCode, password, askPassword),
  }).then(_resultOf);

  /// Removes the user's identity at a provider.
  Future<void> unlink(String provider, {String? password, String? mfaCode}) =>
      _post('unlink', {'name': provider, 'password': ?password, 'code': ?mfaCode});

  /// Asks for a mail with a reset link. It succeeds whether or not the address has an account.
  Future<void> requestPasswordReset(String email) => _postAnonymously('reset', {'email': email});

  /// Sets a new password with the token from a reset mail, and ends all of the account's logins.
  /// Returns messages for the user.
  Future<List<String>> resetPassword(String token, String password, {String? mfaCode}) =>
      _postAnonymously('reset/confirm', {'token': token, 'password': password, 'code': ?mfaCode});

  /// Removes an unproven address from somebody else's account, with the token from a reset mail.
  Future<void> disownAccount(String token) =>
      _postAnonymously('reset/confirm', {'token': token, 'disown': true});

  /// Changes the password and ends the user's other logins. Live queries resume.
  Future<void> changePassword(String current, String password, {String? mfaCode}) => _replaceLogin(
    'password',
    {'current': current, 'password': password, 'code': ?mfaCode},
    newPassword: password == current ? null : password,
  );

  /// Sends a verification mail to a new address, which replaces the old one after [verifyEmail].
  Future<void> changeEmail(String email, {String? password, String? mfaCode}) =>
      _post('email', {'email': email, 'password': ?password, 'code': ?mfaCode});

  /// Asks for a new verification mail.
  Future<void> sendVerification() => _post('verify/send', {});

  /// Verifies an address with the token from a mail, and returns messages for the user. It needs no
  /// login, but only a login to that account proves the address. [me] then updates [user].
  Future<List<String>> verifyEmail(String token) async =>
      _postAnonymously('verify', {'token': token}, await _login.freshToken());

  /// Returns a new secret for a second factor, and its URI for a QR code. Nothing changes until
  /// [confirmTotp].
  Future<({String secret, String uri})> beginTotp({String? password, String? mfaCode}) async {
    final response = await _send('totp', {'password': ?password, 'code': ?mfaCode});
    return response.read((json) => (secret: json['secret'] as String, uri: json['uri'] as String));
  }

  /// Turns the second factor on, and returns the recovery codes.
  Future<List<String>> confirmTotp(String code) =>
      _replaceLogin('totp/confirm', {'code': code}).then(_recoveryCodesOf);

  Future<void> disableTotp({String? password, String? mfaCode}) async {
    final session = _login.bind();
    final json = {'password': ?password, 'code': ?mfaCode};
    (await session.send(Request.auth('totp/disable', json))).confirm();
    await _login.fetchUser(session);
  }

  /// Replaces the recovery codes, and returns the new ones.
  Future<List<String>> newRecoveryCodes({String? password, String? mfaCode}) =>
      _send('totp/recovery', {'password': ?password, 'code': ?mfaCode}).then(_recoveryCodesOf);

  /// Signs out at once, which ends the user's live queries and requests. It then removes the stored
  /// login and ends it on the server, with [everywhere] all of the user's logins. If either fails,
  /// it throws, but the client stays signed out.
  ///
  /// With `getToken`, also sign out at the provider, or its next token signs the user in again.
  Future<void> signOut({bool everywhere = false}) => _login.signOut(everywhere: everywhere);

  /// Erases the user's account, their data, and the groups that they created and never shared, and
  /// signs out. This can't be undone.
  Future<void> deleteAccount() async {
    final session = _login.bind();
    final json = {
      'sql': 'ERASE USER ? WITH GROUPS',
      'params': [(await _login.fetchUser(session)).id],
      'request_id': newRequestId(),
    };
    (await session.send(Request('POST', '/v1/api/sql', json: json, endsLogin: true))).confirm();
    if (session.isCurrent) await signOut();
  }

  bool get _isGuest => _login.tokens?.user.isGuest ?? false;

  /// Posts a request that takes the current login, if there is one, and may end it.
  Future<Response> _replaceLogin(String route, Json json, {String? newPassword}) =>
      _connection.suspendDuring(
        () => _login.signIn(
          () async => Request.auth(route, json, bearer: await _login.freshToken()),
          newPassword: newPassword,
        ),
      );

  Future<Response> _send(String route, Json json) => _login.bind().send(Request.auth(route, json));

  Future<void> _post(String route, Json json) async => (await _send(route, json)).confirm();

  Future<List<String>> _postAnonymously(String route, Json json, [String? bearer]) async =>
      (await _login.transport.send(Request.auth(route, json, bearer: bearer))).confirm();
}

Json _secondStep(String? mfaCode, String? password, bool? askPassword) => {
  'mfa_code': ?mfaCode,
  'password': ?password,
  'ask_password': ?askPassword,
};

SignInResult _resultOf(Response response) {
  final tokens = response.read(Tokens.new);
  return SignInResult(tokens.user, tokens.warnings);
}

List<String> _recoveryCodesOf(Response response) =>
    response.read((json) => listOf(json['recovery_codes']!));

/// Returns the ticket in the URL that the browser came back to, or throws the server's error.
String _ticketIn(String url) => switch (Uri.splitQueryString(Uri.tryParse(url)?.fragment ?? '')) {
  {'kalam_error': final code} && final fields => throw KalamException(
    code,
    fields['kalam_message'] ?? code,
  ),
  {'kalam_ticket': final ticket} => ticket,
  _ => throw invalidParameter(
    'the URL from open has no ticket; return the whole URL, with the part after #',
  ),
};
