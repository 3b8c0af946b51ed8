import 'values.dart';

/// The column that names a row's group in a query over all groups.
const ownerColumn = '_owner';

/// A `change` message, with its values still as in JSON.
extension type Change(Json json) {
  String get type => json['change_type'] as String;
  String get seq => json['seq'] as String? ?? '0';
  bool get endsCommit => json['commit'] == true;
  int? get position => json['position'] as int?;
  List<Json> get rows => listOf(json['rows']);
  List<Json> get oldRows => listOf(json['old_values']);
  Json? get append => json['append'] as Json?;
  bool get enters => json['reason'] == 'enter';
  Object? get owner => (oldRows.firstOrNull ?? rows.firstOrNull)?[ownerColumn];

  /// Whether all rows of the group [owner] leave the result.
  bool get leavesGroup =>
      json['reason'] == 'leave' && oldRows.firstOrNull?.keys.singleOrNull == ownerColumn;

  /// Returns the change that a message `append` stands for, which continues this one.
  Change continuedBy(Json short) => Change({
    ...json,
    'seq': short['seq'],
    'append': {...append!, 'offset': short['offset'], 'text': short['text']},
    'rows': [
      for (final row in rows)
        {...row, if (row.containsKey('_seq')) '_seq': short['row_seq'] ?? short['seq']},
    ],
  });
}

/// Where a live query resumes after a lost connection.
///
/// For one owner, that is the seq of the last commit. A query over all groups has a text from the
/// server, which may lag, so the last seq of each group identifies the changes that come again.
final class Cursor {
  /// Null while only a new snapshot can follow.
  String? value;

  /// Null unless the query is over all groups.
  Map<Object?, String>? _groupSeqs;

  bool get spansGroups => _groupSeqs != null;

  /// The options of a subscription that resumes here.
  Json get options => {spansGroups ? 'cursor' : 'from': ?value};

  void clear() {
    value = null;
    _groupSeqs?.clear();
  }

  /// Moves to the cursor of a message, or to its seq if it has none.
  void advance(Object? cursor, Object? seq) {
    if (cursor is String) {
      _groupSeqs ??= {};
      value = cursor;
    } else if (seq is String && !spansGroups && _isAfter(seq, value)) {
      value = seq;
    }
  }

  /// Reports whether the change has already been applied.
  bool covers(Change change) => switch (_groupSeqs) {
    null => !_isAfter(change.seq, value),
    final seqs =>
      change.seq != '0' && !change.leavesGroup && !_isAfter(change.seq, seqs[change.owner]),
  };

  /// Notes that the commit which ends with [last] has been applied.
  void commit(Change last) {
    final seqs = _groupSeqs;
    if (seqs == null) {
      value = last.seq;
    } else if (last.leavesGroup) {
      seqs.remove(last.owner);
      value = null; // from the old cursor, the server would not send the group's rows again
    } else if (_isAfter(last.seq, seqs[last.owner])) {
      seqs[last.owner] = last.seq;
    }
  }

  static bool _isAfter(String a, String? b) =>
      b == null || (a.length == b.length ? a.compareTo(b) > 0 : a.length > b.length);
}
