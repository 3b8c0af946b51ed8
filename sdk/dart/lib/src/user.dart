import 'dart:convert';

import 'errors.dart';
import 'values.dart';

/// A user's account.
final class KalamUser {
  KalamUser.fromJson(Json json)
    : id = json['id'] as String,
      role = json['role'] as String,
      email = json['email'] == '' ? null : json['email'] as String?,
      emailVerified = json['email_verified'] == true,
      emailUnproven = json['email_unproven'] == true,
      isGuest = json['guest'] == true,
      hasTotp = json['totp'] == true,
      createdAt = DateTime.tryParse('${json['created_at']}');

  final String id;

  /// `user`, `service`, `dba` or `monitor`.
  final String role;
  final String? email;
  final bool emailVerified;

  /// Whether the address was verified without a login, so that a code or a provider alone does
  /// not open the account.
  final bool emailUnproven;

  /// Whether this is a guest, who has no way to sign in again.
  final bool isGuest;

  /// Whether the account has a second factor.
  final bool hasTotp;
  final DateTime? createdAt;

  Object get _fields =>
      (id, role, email, emailVerified, emailUnproven, isGuest, hasTotp, createdAt);

  @override
  bool operator ==(Object other) => other is KalamUser && _fields == other._fields;

  @override
  int get hashCode => _fields.hashCode;
}

/// Who is signed in.
final class AuthState {
  const AuthState(this.user, [this.error]);

  /// Null if nobody is signed in.
  final KalamUser? user;

  /// Why the server has ended the login, if it has.
  final KalamException? error;
}

/// The outcome of a sign-in.
final class SignInResult {
  const SignInResult(this.user, this.warnings);

  final KalamUser user;

  /// Messages for the user, for example that a guest's rows were not moved.
  final List<String> warnings;
}

/// The tokens of a login. docs/format/dart-login.md describes their stored form.
final class Tokens {
  /// Reads the server's response to a sign-in, or the stored form.
  Tokens(this._json)
    : access = _json['access_token'] as String,
      refresh = _json['refresh_token'] as String,
      refreshId = _json['refresh_id'] as String?,
      expiresAt = DateTime.parse(_json['expires_at'] as String),
      refreshExpiresAt = DateTime.parse(_json['refresh_expires_at'] as String),
      user = KalamUser.fromJson(_json['user'] as Json);

  factory Tokens.decode(String text) => switch (jsonDecode(text)) {
    final Json json when json['version'] == 1 => Tokens(json),
    _ => throw const FormatException('the stored login has an unknown version'),
  };

  final Json _json;
  final String access;
  final String refresh;

  /// Set from just before a refresh until new tokens replace these.
  final String? refreshId;
  final DateTime expiresAt;
  final DateTime refreshExpiresAt;
  final KalamUser user;

  /// An id can be given to a new account, which is another user.
  String get owner => '${user.createdAt} ${user.id}';

  /// Whether the server accepts the refresh token only once.
  bool get rotates => claimsOf(refresh).containsKey('kalamdb_refresh');

  List<String> get warnings => listOf(_json['warnings']);

  Tokens copyWith(Json fields) => Tokens({..._json, ...fields});

  String encode() => jsonEncode({
    'version': 1,
    'access_token': access,
    'refresh_token': refresh,
    'refresh_id': ?refreshId,
    'expires_at': _json['expires_at'],
    'refresh_expires_at': _json['refresh_expires_at'],
    'user': _json['user'],
  });
}

/// Returns the claims of a JWT without verifying it, and none for any other text.
Json claimsOf(String token) {
  if (token.split('.') case [_, final payload, _]) {
    try {
      final claims = jsonDecode(utf8.decode(base64.decode(base64.normalize(payload))));
      if (claims is Json) return claims;
    } on FormatException {
      return const {};
    }
  }
  return const {};
}
