/// An error from the server or the client. Check [code] to handle specific errors.
final class KalamException implements Exception {
  KalamException(
    this.code,
    this.message, {
    bool? retryable,
    this.statement,
    this.position,
    this.cause,
  }) : retryable = retryable ?? _temporaryCodes.contains(code);

  /// The server's error code, such as `TABLE_NOT_FOUND`. The client adds `UNREACHABLE`, if no
  /// response arrived, and `LOGIN_STORE_FAILED`.
  final String code;
  final String message;

  /// Whether the same request may succeed later.
  final bool retryable;

  /// The number of the statement that failed, from 1.
  final int? statement;

  /// The position of the error in the SQL, in bytes from 1.
  final int? position;

  /// The underlying error, such as a `SocketException`.
  final Object? cause;

  @override
  String toString() => 'KalamException($code): $message';
}

/// The codes with which a restarting server, or a proxy in front of it, responds.
const restartCodes = {
  'UNREACHABLE',
  'SHUTTING_DOWN',
  'STORAGE_UNAVAILABLE',
  'FORWARD_FAILED',
  'NOT_LEADER',
  'NO_QUORUM',
};

const _temporaryCodes = {
  ...restartCodes,
  'SLOW_CONSUMER',
  'RATE_LIMIT_EXCEEDED',
  'STORAGE_FULL',
  'ISSUER_UNAVAILABLE',
  'MODEL_UNAVAILABLE',
  'LOGIN_STORE_FAILED',
};

const _refusalCodes = {
  'INVALID_CREDENTIALS',
  'TOKEN_EXPIRED',
  'AUTH_REQUIRED',
  'MFA_REQUIRED',
  'ACCOUNT_SUSPENDED',
};

const _gatewayCodes = {
  401: 'INVALID_CREDENTIALS',
  403: 'PERMISSION_DENIED',
  404: 'NOT_FOUND',
  409: 'IN_USE',
  413: 'PAYLOAD_TOO_LARGE',
  423: 'IN_USE',
  429: 'RATE_LIMIT_EXCEEDED',
  502: 'FORWARD_FAILED',
  503: 'FORWARD_FAILED',
  504: 'FORWARD_FAILED',
};

extension ErrorKinds on KalamException {
  /// A statement that took too long would do so again, and a locked account stays locked.
  bool get worthRetry =>
      retryable && !const {'STATEMENT_TIMEOUT', 'CANCELLED', 'ACCOUNT_LOCKED'}.contains(code);

  /// Whether the response came from something else, such as a proxy or a login portal.
  bool get isForeign => cause is _ForeignResponse;

  /// Whether the server itself has refused the credentials.
  bool get isRefusal => _refusalCodes.contains(code) && !isForeign;
}

final class _ForeignResponse {
  _ForeignResponse(this.detail);

  final Object detail;

  @override
  String toString() => '$detail';
}

/// Reads the server's error object, or a WebSocket message with the same fields.
KalamException serverError(Map<String, Object?> json) => KalamException(
  json['code'] as String? ?? 'INTERNAL',
  json['message'] as String? ?? '',
  retryable: json['retryable'] as bool?,
  statement: json['statement'] as int?,
  position: json['position'] as int?,
);

KalamException gatewayError(int status, String body) => KalamException(
  _gatewayCodes[status] ?? 'INTERNAL',
  'HTTP status $status: ${String.fromCharCodes(body.runes.take(200))}',
  cause: _ForeignResponse('HTTP status $status'),
);

KalamException notFromServer(Object cause) => KalamException(
  'INTERNAL',
  'the response is not from a KalamDB server; check the URL',
  cause: _ForeignResponse(cause),
);

KalamException unreachable(String message, [Object? cause]) =>
    KalamException('UNREACHABLE', message, cause: cause);

KalamException invalidParameter(String message) => KalamException('INVALID_PARAMETER', message);

KalamException clientClosed() => KalamException('CANCELLED', 'the client was closed');

KalamException notSignedIn() => KalamException('AUTH_REQUIRED', 'there is no login; sign in first');

KalamException loginChanged() => KalamException(
  'AUTH_REQUIRED',
  'the login that started this has ended; if it was a write, it may have taken effect',
);
