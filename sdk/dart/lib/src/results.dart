import 'values.dart';

/// One statement of a transaction, with the values for its `$1` or `?` placeholders.
final class Statement {
  const Statement(this.sql, [this.params = const []]);

  final String sql;
  final List<Object?> params;
}

extension EncodedStatement on Statement {
  Json toJson() => {
    'sql': sql,
    if (params.isNotEmpty) 'params': encodeValue([...params]),
  };
}

/// The result of one statement.
final class QueryResult {
  QueryResult.fromJson(Json json, this.warnings)
    : columns = List.unmodifiable(listOf<Json>(json['schema']).map(KalamColumn.fromJson)),
      rowCount = json['row_count'] as int,
      message = json['message'] as String? ?? '' {
    rows = List.unmodifiable(listOf<List<Object?>>(json['rows']).map(_rowOf));
  }

  final List<KalamColumn> columns;
  late final List<KalamRow> rows;

  /// The number of rows that were returned or changed.
  final int rowCount;
  final String message;

  /// The server's warnings, for example about a failed conversion. They may quote users' values.
  final List<String> warnings;

  KalamRow _rowOf(List<Object?> values) => Map.unmodifiable({
    for (final (i, column) in columns.indexed) column.name: decodeValue(column.type, values[i]),
  });
}
