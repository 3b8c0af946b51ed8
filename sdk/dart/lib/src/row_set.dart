import 'dart:convert';
import 'dart:math';

import 'cursor.dart';
import 'errors.dart';
import 'values.dart';

/// Thrown when a change does not fit the rows, so that the result must be loaded again.
final class Inconsistent implements Exception {
  Inconsistent(this.problem);

  final String problem;
}

/// The columns of a live query.
final class Schema {
  /// Reads a `subscription_ack` or `schema` message. The app's [key] replaces the server's.
  Schema(Json frame, List<String>? key)
    : fingerprint = jsonEncode([frame['schema_version'], frame['schema']]) {
    final columns = listOf<Json>(frame['schema']).map(KalamColumn.fromJson);
    types = {for (final column in columns) column.name: column.type};
    this.key = key ?? listOf(frame['key'] ?? [...columns.where((c) => c.isKey).map((c) => c.name)]);
  }

  /// The version alone is that of one table, so it misses a change of a view or a joined table.
  final String fingerprint;
  late final Map<String, String> types;

  /// The columns that identify a row. Without any, the whole row does.
  late final List<String> key;
}

/// `id` is equal for rows with the same key.
typedef _Entry = ({String id, KalamRow row});

/// The result of a live query, built from its snapshot and changes.
///
/// Rows keep the order of the snapshot. A new row goes to the position that its change names, or
/// else to its place by key if the rows are in that order, or else to the end. The order of an ENUM
/// key is unknown, since the server does not send the list of labels.
final class RowSet {
  RowSet(this.schema, this._lastRows);

  Schema schema;
  final int? _lastRows;
  final _entries = <_Entry>[];
  var _isSorted = false;

  /// Whether `lastRows` has left rows out, whose changes are then ignored.
  var _isPartial = false;

  List<KalamRow> toList() => List.unmodifiable(_entries.map((entry) => entry.row));

  Set<String> get ids => {..._entries.map((entry) => entry.id)};

  /// Returns how many more rows a window needs at its end to reach as far as the [previous] rows.
  int countMissing(Set<String> previous) {
    final last = _entries.lastIndexWhere((entry) => previous.contains(entry.id));
    if (last < 0) return previous.length;
    return max(0, previous.difference(ids).length - (_entries.length - 1 - last));
  }

  void addAll(List<Json> rows) => _entries.addAll(rows.map(_entryOf));

  /// Ends a snapshot, or the older rows of a window.
  void seal({required bool sort}) {
    _notePartial();
    if (schema.key.isEmpty) return;
    final canSort = schema.key.every((name) => schema.types[name] != 'Enum');
    if (sort && canSort) _entries.sort(_compare);
    _isSorted = canSort && Iterable<int>.generate(_entries.length).every(_followsPrevious);
    if (!_isSorted && ids.length < _entries.length) throw _ambiguous();
  }

  void apply(Change change) {
    if (change.leavesGroup) {
      return _entries.removeWhere((entry) => entry.row[ownerColumn] == change.owner);
    }
    final Change(:type, :rows, :oldRows, :append, :position) = change;
    for (final (i, row) in (type == 'delete' ? oldRows : rows).indexed) {
      if (type == 'delete') {
        _delete(_entryOf(row), position);
      } else if (append != null) {
        _append(row, append);
      } else if (type == 'insert') {
        _insert(_entryOf(row), position);
      } else {
        final before = schema.key.isEmpty ? {...row, ...?oldRows.elementAtOrNull(i)} : null;
        _update(_entryOf(row), before, position);
      }
    }
    if (change.enters) _notePartial(); // a group enters with its last rows
  }

  void _notePartial() => _isPartial |= _lastRows != null && _entries.length >= _lastRows;

  void _insert(_Entry entry, int? position) {
    if (schema.key.isNotEmpty && _indexOf(entry) != null) throw _ambiguous();
    final at = position ?? (_isSorted ? _lowerBound(entry) : _entries.length);
    if (at < 0 || at > _entries.length) throw Inconsistent('a position outside the window');
    _entries.insert(at, entry);
    _isSorted = _isSorted && _followsPrevious(at) && _followsPrevious(at + 1);
  }

  void _update(_Entry entry, Json? before, int? position) {
    final at = _indexOf(before == null ? entry : _entryOf(before));
    if (at == null) return _missing('an update');
    if (position == null || position == at) {
      _entries[at] = entry;
    } else {
      _entries.removeAt(at);
      _insert(entry, position);
    }
  }

  /// Uses the position if there is one, since rows without a key may be there twice.
  void _delete(_Entry entry, int? position) {
    final at = position ?? _indexOf(entry);
    if (at == null || _entries.elementAtOrNull(at)?.id != entry.id) return _missing('a delete');
    _entries.removeAt(at);
  }

  void _append(Json others, Json append) {
    final entry = _entryOf(others);
    final at = _indexOf(entry);
    if (at == null) return _missing('an append');
    final column = append['column'] as String;
    final row = {..._entries[at].row};
    if (!row.containsKey(column)) throw Inconsistent('an append to an unknown column');
    final start = _firstBytes(row[column] as String? ?? '', append['offset'] as int);
    row.updateAll((name, value) => entry.row.containsKey(name) ? entry.row[name] : value);
    row[column] = start + (append['text'] as String);
    _entries[at] = (id: entry.id, row: Map.unmodifiable(row));
  }

  void _missing(String change) {
    if (!_isPartial) throw Inconsistent('$change of a row that is not in the result');
  }

  int? _indexOf(_Entry entry) {
    final at = _isSorted ? _lowerBound(entry) : _entries.indexWhere((e) => e.id == entry.id);
    return at >= 0 && _entries.elementAtOrNull(at)?.id == entry.id ? at : null;
  }

  int _lowerBound(_Entry entry) {
    var (low, high) = (0, _entries.length);
    while (low < high) {
      final middle = (low + high) >> 1;
      if (_compare(_entries[middle], entry) < 0) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low;
  }

  bool _followsPrevious(int at) =>
      at == 0 || at == _entries.length || _compare(_entries[at - 1], _entries[at]) < 0;

  int _compare(_Entry a, _Entry b) {
    for (final name in schema.key) {
      final order = compareValues(schema.types[name], a.row[name], b.row[name]);
      if (order != 0) return order;
    }
    return 0;
  }

  _Entry _entryOf(Json json) {
    for (final name in schema.key.where((name) => !json.containsKey(name))) {
      throw invalidParameter('the query does not select key column "$name"; add it to the SELECT');
    }
    final identifying = schema.key.isEmpty ? schema.types.keys : schema.key;
    return (
      id: jsonEncode([for (final name in identifying) json[name]]),
      row: Map.unmodifiable(
        json.map((name, value) => MapEntry(name, decodeValue(schema.types[name], value))),
      ),
    );
  }
}

KalamException _ambiguous() => invalidParameter(
  'two rows have the same key; select every primary key column, or name unique columns in key',
);

/// Returns the start of a text that has the given length in UTF-8.
String _firstBytes(String text, int length) {
  var (bytes, end) = (0, 0);
  while (bytes < length && end < text.length) {
    bytes += switch (text.codeUnitAt(end++)) {
      < 0x80 => 1,
      < 0x800 => 2,
      >= 0xd800 && < 0xdc00 => 0, // the second half of a surrogate pair counts for both
      >= 0xdc00 && < 0xe000 => 4,
      _ => 3,
    };
  }
  if (bytes != length) throw Inconsistent('an append at the wrong offset');
  return text.substring(0, end);
}
