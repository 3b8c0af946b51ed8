import 'dart:convert';
import 'dart:math';

import 'sha256.dart';

/// A random secret for one native sign-in. Give [hash] to Google's or Apple's library as the
/// nonce, and this object to `signInWithIdToken`.
final class Nonce {
  Nonce() : secret = newSecret();

  final String secret;

  /// The SHA-256 of [secret], in hex.
  String get hash => hex(sha256(utf8.encode(secret)));
}

final _random = Random.secure();
var _lastRequestTime = 0;

List<int> _randomBytes(int count) => [for (var i = 0; i < count; i++) _random.nextInt(256)];

String _base64Url(List<int> bytes) => base64Url.encode(bytes).replaceAll('=', '');

String hex(List<int> bytes) => bytes.map((byte) => byte.toRadixString(16).padLeft(2, '0')).join();

/// Returns 256 random bits as 43 characters, which suits a PKCE verifier.
String newSecret() => _base64Url(_randomBytes(32));

/// Returns the PKCE challenge of a verifier, by the method S256 of RFC 7636.
String pkceChallenge(String verifier) => _base64Url(sha256(ascii.encode(verifier)));

/// Returns an increasing time in nanoseconds and 64 random bits. The server need not search for an
/// earlier copy of a request whose id is higher than all that it has.
String newRequestId() {
  _lastRequestTime = max(_lastRequestTime + 1, DateTime.now().microsecondsSinceEpoch * 1000);
  return _lastRequestTime.toRadixString(16).padLeft(16, '0') + hex(_randomBytes(8));
}
