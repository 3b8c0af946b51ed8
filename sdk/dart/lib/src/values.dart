import 'dart:convert';
import 'dart:typed_data';

import 'errors.dart';

/// An unmodifiable row, keyed by column name. Parameters have the same types as its values:
///
/// | SQL | Dart |
/// |---|---|
/// | BOOLEAN | `bool` |
/// | integers | `int`; BIGINT UNSIGNED is a `BigInt` |
/// | FLOAT, DOUBLE | `double` |
/// | DECIMAL, TEXT, UUID, ENUM, FILE | `String` |
/// | BYTES | `Uint8List` |
/// | DATE | [KalamDate] |
/// | TIME | `Duration` |
/// | DATETIME, TIMESTAMP | `DateTime`, in UTC |
/// | JSON | as from `jsonDecode`; see [JsonValue] |
/// | EMBEDDING | `List<double>` |
typedef KalamRow = Map<String, Object?>;

typedef Json = Map<String, Object?>;

/// Returns the elements of a JSON array, which may be absent.
List<T> listOf<T>(Object? json) => List.unmodifiable(json as List<Object?>? ?? const []);

/// A column of a result.
final class KalamColumn {
  KalamColumn.fromJson(Json json)
    : name = json['name'] as String,
      type = json['data_type'] as String,
      isKey = listOf<String>(json['flags']).contains('pk');

  final String name;

  /// The name of the type in `system.data_types`, such as `BigInt` or `Text`.
  final String type;

  /// Whether the column is part of the primary key.
  final bool isKey;
}

/// A calendar day. Unlike a [DateTime], it is the same day in every time zone.
final class KalamDate implements Comparable<KalamDate> {
  const KalamDate(this.year, this.month, this.day);

  /// The day of [time], in its own time zone.
  KalamDate.of(DateTime time) : this(time.year, time.month, time.day);

  /// Reads a date such as `2026-01-31`.
  factory KalamDate.parse(String text) => KalamDate.of(DateTime.parse('${text}T00:00:00Z'));

  final int year;
  final int month;
  final int day;

  @override
  int compareTo(KalamDate other) => '$this'.compareTo('$other');

  @override
  bool operator ==(Object other) => other is KalamDate && compareTo(other) == 0;

  @override
  int get hashCode => Object.hash(year, month, day);

  @override
  String toString() => '${_pad(year, 4)}-${_pad(month, 2)}-${_pad(day, 2)}';
}

/// A parameter for a JSON column. Maps and lists need no wrapper, but a plain string would be
/// read as JSON text, and a plain null as NULL.
final class JsonValue {
  const JsonValue(this.value);

  final Object? value;
}

/// Converts a parameter to its form in JSON.
Object? encodeValue(Object? value) => switch (value) {
  double(isFinite: false) => throw invalidParameter('a parameter must be a finite number'),
  null || bool() || num() || String() => value,
  BigInt() || KalamDate() => '$value',
  DateTime() => value.toUtc().toIso8601String(),
  Duration() => _formatTime(value),
  Uint8List() => base64.encode(value),
  JsonValue() => jsonEncode(encodeValue(value.value)),
  Iterable<Object?>() => [...value.map(encodeValue)],
  Map<Object?, Object?>() when value.keys.every((key) => key is String) => {
    for (final MapEntry(:key, :value) in value.entries) '$key': encodeValue(value),
  },
  _ => throw invalidParameter(
    "a ${value.runtimeType} can't be a parameter; convert it to a type that KalamRow lists",
  ),
};

/// Converts a value in JSON to the Dart type of its column.
Object? decodeValue(String? type, Object? json) => switch ((type, json)) {
  ('BigInt', final String text) => int.parse(text),
  ('UnsignedBigInt', final String text) => BigInt.parse(text),
  ('Float' || 'Double', final num number) => number.toDouble(),
  ('DateTime' || 'Timestamp', final String text) => DateTime.parse(text),
  ('Date', final String text) => KalamDate.parse(text),
  ('Time', final String text) => _parseTime(text),
  ('Bytes', final String text) => base64.decode(text).asUnmodifiableView(),
  ('Embedding', final List<Object?> numbers) => List<double>.unmodifiable(
    numbers.map((number) => (number as num).toDouble()),
  ),
  _ => _frozen(json),
};

Object? _frozen(Object? json) => switch (json) {
  List<Object?>() => List<Object?>.unmodifiable(json.map(_frozen)),
  Json() => Json.unmodifiable(json.map((key, value) => MapEntry(key, _frozen(value)))),
  _ => json,
};

/// Compares two decoded values of a key column as the server sorts them.
int compareValues(String? type, Object? a, Object? b) => switch ((a, b)) {
  (null, _) || (_, null) => (a == null ? 0 : 1) - (b == null ? 0 : 1),
  (final String a, final String b) when type == 'Decimal' => _unscaled(a).compareTo(_unscaled(b)),
  (final String a, final String b) => _compareSequences(a.runes, b.runes),
  (final Uint8List a, final Uint8List b) => _compareSequences(a, b),
  (final Comparable<Object?> a, _) when type != 'Json' => a.compareTo(b),
  _ => '$a'.compareTo('$b'),
};

/// All values of a DECIMAL column have the same number of decimal places.
BigInt _unscaled(String decimal) => BigInt.parse(decimal.replaceFirst('.', ''));

int _compareSequences(Iterable<int> a, Iterable<int> b) {
  final other = b.iterator;
  for (final element in a) {
    if (!other.moveNext()) return 1;
    if (element != other.current) return element - other.current;
  }
  return other.moveNext() ? -1 : 0;
}

String _pad(int number, int digits) => '$number'.padLeft(digits, '0');

String _formatTime(Duration time) {
  final Duration(:inHours, :inMinutes, :inSeconds, :inMicroseconds) = time.abs();
  return '${time.isNegative ? '-' : ''}${_pad(inHours, 2)}:${_pad(inMinutes % 60, 2)}:'
      '${_pad(inSeconds % 60, 2)}.${_pad(inMicroseconds % 1000000, 6)}';
}

Duration _parseTime(String text) {
  final [hours, minutes, seconds, ...fraction] = text.split(RegExp('[:.]'));
  final time = Duration(
    hours: int.parse(hours).abs(),
    minutes: int.parse(minutes),
    seconds: int.parse(seconds),
    microseconds: int.parse(fraction.join().padRight(6, '0')),
  );
  return text.startsWith('-') ? -time : time;
}
