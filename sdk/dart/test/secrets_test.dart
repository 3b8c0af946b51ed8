import 'dart:convert';

import 'package:kalamdb/src/secrets.dart';
import 'package:kalamdb/src/sha256.dart';

import 'harness.dart';

String hashOf(String text) => hex(sha256(ascii.encode(text)));

Future<void> main(List<String> arguments) => runTests(arguments, () {
  // From NIST's FIPS 180-2, appendix B, and the message of length 0 in its SHA256ShortMsg.rsp.
  test("SHA-256 has the results of NIST's examples", () {
    expect(hashOf('abc'), 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad');
    expect(
      hashOf('abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq'),
      '248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1',
    );
    expect(
      hashOf('a' * 1000000),
      'cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0',
    );
    expect(hashOf(''), 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855');
  });

  // The expected value is from Python's hashlib.
  test('SHA-256 pads every length up to three blocks', () {
    final hashes = [for (var length = 0; length <= 192; length++) hashOf('a' * length)];
    expect(
      hashOf(hashes.join()),
      'b4442fc5eb24ba9df23d86895d1bf1b6f72bdfc371f40c59d3c660593bbba01c',
    );
  });

  test('the PKCE challenge is that of RFC 7636, appendix B', () {
    expect(
      pkceChallenge('dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk'),
      'E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM',
    );
  });

  test('request ids increase', () {
    final ids = [for (var i = 0; i < 1000; i++) newRequestId().substring(0, 16)];
    expect(ids, {...ids}.toList()..sort());
  });
});
