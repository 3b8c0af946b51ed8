/// Local stand-ins for an OpenID provider, a browser and an authenticator app.
library;

import 'dart:convert';
import 'dart:io';
import 'dart:math';
import 'dart:typed_data';

import 'package:kalamdb/src/secrets.dart' show hex;
import 'package:kalamdb/src/sha256.dart';

import 'harness.dart';

String _base64Url(List<int> bytes) => base64Url.encode(bytes).replaceAll('=', '');

List<int> _bytesOf(BigInt number, [int? length]) => [
  for (var i = (length ?? (number.bitLength + 7) ~/ 8) - 1; i >= 0; i--)
    (number >> 8 * i).toUnsigned(8).toInt(),
];

/// A new RSA key of 2048 bits, by RFC 8017. It is good enough only for tests.
final class RsaKey {
  final _e = BigInt.from(65537);
  late final _p = _prime();
  late final _q = _prime();
  late final _n = _p * _q;
  late final _d = _e.modInverse((_p - BigInt.one) * (_q - BigInt.one));

  BigInt _prime() {
    final random = Random();
    final bytes = [0xff, for (var i = 0; i < 127; i++) random.nextInt(256)];
    var number = BigInt.parse(hex(bytes), radix: 16) | BigInt.one;
    bool isUsable() =>
        [3, 5, 7, 11, 13, 17, 19, 23].every((f) => number % BigInt.from(f) != BigInt.zero) &&
        number % _e != BigInt.one &&
        BigInt.two.modPow(number - BigInt.one, number) == BigInt.one;
    while (!isUsable()) {
      number += BigInt.two;
    }
    return number;
  }

  Map<String, String> get jwk => {
    'kty': 'RSA',
    'kid': '1',
    'alg': 'RS256',
    'n': _base64Url(_bytesOf(_n)),
    'e': _base64Url(_bytesOf(_e)),
  };

  /// The private key in PKCS #8, as in the key file of a Google service account.
  String get pem {
    List<int> der(int tag, List<int> body) {
      final length = _bytesOf(BigInt.from(body.length));
      return [
        tag,
        if (body.length < 128) body.length else ...[128 + length.length, ...length],
        ...body,
      ];
    }

    List<int> integer(BigInt value) => der(2, _bytesOf(value, value.bitLength ~/ 8 + 1));
    final exponents = [_d % (_p - BigInt.one), _d % (_q - BigInt.one)];
    final numbers = [BigInt.zero, _n, _e, _d, _p, _q, ...exponents, _q.modInverse(_p)];
    final algorithm = _bytesOf(BigInt.parse('300d06092a864886f70d0101010500', radix: 16));
    final key = der(4, der(0x30, [...numbers.expand(integer)]));
    final text = base64.encode(der(0x30, [...integer(BigInt.zero), ...algorithm, ...key]));
    return '-----BEGIN PRIVATE KEY-----\n$text\n-----END PRIVATE KEY-----\n';
  }

  String signJwt(Map<String, Object?> claims) {
    const header = {'alg': 'RS256', 'kid': '1'};
    final text = [
      header,
      claims,
    ].map((part) => _base64Url(utf8.encode(jsonEncode(part)))).join('.');
    final digest = '3031300d060960864801650304020105000420${hex(sha256(utf8.encode(text)))}';
    final padded = BigInt.parse('01${'ff' * 202}00$digest', radix: 16);
    return '$text.${_base64Url(_bytesOf(padded.modPow(_d, _n), 256))}';
  }
}

/// An OpenID provider that signs in whoever `login_hint` names, and refuses if there is none.
final class Provider {
  Provider._(this._server);

  static Future<Provider> start() async {
    final provider = Provider._(await HttpServer.bind(InternetAddress.loopbackIPv4, 0));
    provider._server.listen(provider._respond);
    addCleanup(() => provider._server.close(force: true));
    return provider;
  }

  final HttpServer _server;
  final key = RsaKey();

  String get url => 'http://127.0.0.1:${_server.port}';

  String idToken(String audience, String subject, String? nonce) {
    final now = DateTime.now().millisecondsSinceEpoch ~/ 1000;
    final claims = {'iss': url, 'aud': audience, 'sub': subject, 'nonce': nonce};
    return key.signJwt({...claims, 'iat': now, 'exp': now + 600});
  }

  Future<void> _respond(HttpRequest request) async {
    final query = request.uri.queryParameters;
    if (request.uri.path == '/authorize') {
      final outcome = switch (query['login_hint']) {
        null => {'error': 'access_denied'},
        final subject => {'code': idToken('web', subject, query['nonce'])},
      };
      final back = Uri.parse(query['redirect_uri']!);
      await request.response.redirect(
        back.replace(queryParameters: {'state': query['state'], ...outcome}),
      );
      return;
    }
    final form = Uri.splitQueryString(await utf8.decodeStream(request));
    final body = switch (request.uri.path) {
      '/keys' => {
        'keys': [key.jwk],
      },
      '/token' => {'id_token': form['code'], 'access_token': 'unused', 'token_type': 'Bearer'},
      _ => {
        'issuer': url,
        'jwks_uri': '$url/keys',
        'authorization_endpoint': '$url/authorize',
        'token_endpoint': '$url/token',
      },
    };
    request.response
      ..headers.contentType = ContentType.json
      ..write(jsonEncode(body));
    await request.response.close();
  }
}

/// Follows redirects with their cookies until one leads to the app, and returns that URL.
Future<String> openBrowser(Uri start) async {
  final http = HttpClient();
  final cookies = <String>[];
  var url = '$start';
  while (url.startsWith('http://127.0.0.1:')) {
    final request = await http.getUrl(Uri.parse(url));
    request
      ..followRedirects = false
      ..headers.set('Cookie', cookies.join('; '));
    final response = await request.close();
    cookies.addAll((response.headers['Set-Cookie'] ?? []).map((cookie) => cookie.split(';').first));
    url = response.headers.value('Location') ?? fail(await utf8.decodeStream(response));
    await response.drain<void>();
  }
  http.close();
  return url;
}

/// Returns the current code for a secret in base32, by RFC 6238.
String totpCode(String secret) {
  const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
  final bits = secret.split('').map((c) => alphabet.indexOf(c).toRadixString(2).padLeft(5, '0'));
  final key = Uint8List(64)
    ..setAll(0, _bytesOf(BigInt.parse(bits.join(), radix: 2), secret.length * 5 ~/ 8));
  final step = _bytesOf(BigInt.from(DateTime.now().millisecondsSinceEpoch ~/ 30000), 8);
  final inner = _sha1([...key.map((byte) => byte ^ 0x36), ...step]);
  final mac = _sha1([...key.map((byte) => byte ^ 0x5c), ...inner]);
  final number = ByteData.sublistView(mac).getUint32(mac.last & 15) & 0x7fffffff;
  return '${number % 1000000}'.padLeft(6, '0');
}

Uint8List _sha1(List<int> message) {
  int rotate(int word, int bits) => ((word << bits) | (word >> (32 - bits))) & 0xffffffff;
  final padded = Uint8List((message.length + 72) ~/ 64 * 64)..setAll(0, [...message, 0x80]);
  final blocks = ByteData.sublistView(padded)..setUint64(padded.length - 8, message.length * 8);
  final hash = Uint32List.fromList([0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0]);
  for (var offset = 0; offset < padded.length; offset += 64) {
    final w = [for (var t = 0; t < 16; t++) blocks.getUint32(offset + 4 * t)];
    var state = Uint32List.fromList(hash);
    for (var t = 0; t < 80; t++) {
      if (t >= 16) w.add(rotate(w[t - 3] ^ w[t - 8] ^ w[t - 14] ^ w[t - 16], 1));
      final [a, b, c, d, e] = state;
      final mixed = switch (t ~/ 20) {
        0 => ((b & c) | (~b & d)) + 0x5a827999,
        1 => (b ^ c ^ d) + 0x6ed9eba1,
        2 => ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc,
        _ => (b ^ c ^ d) + 0xca62c1d6,
      };
      state = Uint32List.fromList([rotate(a, 5) + mixed + e + w[t], a, rotate(b, 30), c, d]);
    }
    for (var i = 0; i < 5; i++) {
      hash[i] += state[i];
    }
  }
  return Uint8List.fromList([for (final word in hash) ..._bytesOf(BigInt.from(word), 4)]);
}
