import 'values.dart';

/// Logs each warning once, and a limited number of them.
final class WarningLog {
  WarningLog(this._log);

  static const _limit = 500;
  static const _noSummary = 'a result has warnings; read them, or upgrade the server to log them';

  final void Function(String)? _log;
  final _logged = <String>{};

  void warn(String message) {
    if (_logged.length >= _limit || !_logged.add(message)) return;
    _log?.call('KalamDB: $message');
    if (_logged.length == _limit) _log?.call('KalamDB: no more warnings are logged');
  }

  /// Returns the warnings of a result or message. They may quote users' values, so only their
  /// summaries are logged.
  List<String> read(Json json) {
    final warnings = listOf<String>(json['warnings']);
    if (warnings.isNotEmpty) {
      listOf<String>(json['warning_summaries'] ?? [_noSummary]).forEach(warn);
    }
    return warnings;
  }
}
