import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'errors.dart';
import 'values.dart';

/// An HTTP request, which may be sent several times.
final class Request {
  Request(
    this.method,
    this.path, {
    Json? json,
    List<int>? body,
    Map<String, String> headers = const {},
    this.repeatable = true,
    this.brief = false,
    this.streamed = false,
    this.endsLogin = false,
    this.doneCode,
  }) : body = json == null ? body ?? const [] : utf8.encode(jsonEncode(json)),
       headers = {if (json != null) 'Content-Type': 'application/json', ...headers};

  /// A request to a route under /v1/api/auth. Most of those change an account, and so are not
  /// repeated.
  Request.auth(String route, Json json, {String? bearer, bool repeatable = false})
    : this(
        'POST',
        '/v1/api/auth/$route',
        json: json,
        headers: {if (bearer != null) 'Authorization': 'Bearer $bearer'},
        repeatable: repeatable,
        brief: repeatable,
      );

  final String method;
  final String path;
  final List<int> body;
  final Map<String, String> headers;

  /// Whether sending it twice does no harm.
  final bool repeatable;

  /// Whether the response comes soon or never, unlike that of a statement.
  final bool brief;

  /// Whether the caller reads the body of a success from [Response.source].
  final bool streamed;

  /// Whether its success ends the login, which the client may notice before the response arrives.
  final bool endsLogin;

  /// The error that counts as success after a lost response, since the earlier attempt causes it.
  final String? doneCode;
}

/// Returns the headers that name a group. dart:io sends only ASCII, and spaces at the ends of a
/// header are lost.
Map<String, String> groupHeaders(String? group) => switch (group) {
  null => const {},
  _ when group == '.' || group.contains(RegExp(r'[^ -~]|^ | $')) => {
    'X-Group-ID': '.',
    'X-Group-ID-Encoded': Uri.encodeComponent(group),
  },
  _ => {'X-Group-ID': group},
};

final class Response {
  Response(this.source, this._body);

  final HttpClientResponse source;
  final List<int> _body;

  int get status => source.statusCode;

  String? header(String name) => source.headers[name]?.first;

  /// Returns what [parse] makes of the body. Gateways send JSON too, so whatever [parse] throws
  /// means that the response is not the server's.
  T read<T>(T Function(Json) parse) {
    try {
      return parse(jsonDecode(utf8.decode(_body)) as Json);
    } on Object catch (error) {
      throw notFromServer(error);
    }
  }

  /// Fails unless the server has confirmed the request. Returns its warnings.
  List<String> confirm() => read(
    (json) => json['status'] == 'success'
        ? listOf(json['warnings'])
        : throw const FormatException('the response has no status'),
  );

  /// The error of a failed request. Only the protocol's complete form counts as the server's.
  KalamException get error {
    try {
      return read((json) {
        if (json case {'status': 'error', 'error': {'code': String(), 'retryable': bool()}}) {
          return serverError(json['error'] as Json);
        }
        throw const FormatException('the response has no error');
      });
    } on KalamException {
      return gatewayError(status, utf8.decode(_body, allowMalformed: true));
    }
  }

  /// The header has seconds or a date.
  Duration get retryAfter {
    final text = header('Retry-After');
    if (text == null) return Duration.zero;
    if (int.tryParse(text) case final seconds?) return Duration(seconds: seconds.clamp(0, 1 << 30));
    try {
      return HttpDate.parse(text).difference(DateTime.now());
    } on HttpException {
      return Duration.zero;
    }
  }
}

/// Sends a request once.
final class Attempt {
  Attempt(this.request);

  final Request request;
  final _outcome = Completer<Response>();
  final _timers = <Timer>[];
  HttpClientRequest? _sent;
  StreamSubscription<List<int>>? _reading;

  /// Whether it was given up by [expireAfterWake].
  bool wasStale = false;

  Future<Response> run(HttpClient http, Uri url, Map<String, String> headers, Duration timeout) {
    final late = unreachable('${url.origin} did not respond within ${timeout.inSeconds} s');
    _timers.add(Timer(timeout, () => abort(late)));
    _exchange(http, url, headers).onError<Object>((error, _) {
      abort(unreachable('cannot connect to ${url.origin}; check the network and the URL', error));
    }).ignore();
    return _outcome.future.whenComplete(() {
      for (final timer in _timers) {
        timer.cancel();
      }
    });
  }

  /// Gives the attempt up unless it ends soon, since its connection may have died in a pause.
  void expireAfterWake(Duration grace) {
    _timers.add(
      Timer(grace, () {
        wasStale = true;
        abort(unreachable('the connection was lost while the app was paused'));
      }),
    );
  }

  void abort(KalamException error) {
    if (_outcome.isCompleted) return;
    _outcome.completeError(error);
    _sent?.abort();
    _reading?.cancel().ignore();
  }

  Future<void> _exchange(HttpClient http, Uri url, Map<String, String> headers) async {
    final sent = _sent = await http.openUrl(request.method, url);
    sent.done.ignore(); // close() reports the same error
    if (_outcome.isCompleted) return sent.abort();
    headers.forEach(sent.headers.set);
    sent
      ..followRedirects = false
      ..contentLength = request.body.length
      ..add(request.body);
    final source = await sent.close();
    if (_outcome.isCompleted) return source.listen(null).cancel();
    final body = BytesBuilder(copy: false);
    if (!request.streamed || source.statusCode >= 300) {
      await (_reading = source.listen(body.add)).asFuture<void>();
    }
    if (!_outcome.isCompleted) _outcome.complete(Response(source, body.takeBytes()));
  }
}
