import 'client.dart';
import 'live_query.dart';
import 'values.dart';

/// A reader can read, a writer can also write, and an admin can also manage the members.
enum GroupRole { reader, writer, admin }

/// A group of users who share rows.
final class KalamGroup {
  KalamGroup._(KalamRow row)
    : id = row['id'] as String,
      name = row['name'] as String?,
      role = GroupRole.values.asNameMap()[row['role']],
      isOpen = row['join_policy'] == 'open',
      isDirect = row['join_policy'] == 'direct',
      peer = row['peer'] as String?;

  final String id;
  final String? name;

  /// The user's role. Null if a dba or service sees the group without being a member.
  final GroupRole? role;

  /// Whether anyone may join.
  final bool isOpen;
  final bool isDirect;

  /// The other user of a direct group, unless they have left it.
  final String? peer;
}

final class GroupMember {
  GroupMember._(KalamRow row)
    : user = row['user_id'] as String,
      role = GroupRole.values.byName(row['role'] as String),
      since = row['since'] as DateTime;

  final String user;
  final GroupRole role;
  final DateTime since;
}

/// Creates groups and manages their members. Each method runs the equivalent SQL; use `query` for
/// the rarer statements.
final class KalamGroups {
  KalamGroups(this._client);

  static const _listSql = 'SELECT id, name, role, join_policy, peer FROM system.groups ORDER BY id';
  static const _membersSql =
      'SELECT user_id, role, since FROM system.group_members WHERE group_id = ? ORDER BY user_id';

  final KalamClient _client;

  /// Creates a group with the user as its admin, and returns its id. The server's
  /// `auth.user_groups` must allow that.
  Future<String> create({String? name}) =>
      _text('id', name == null ? 'CREATE GROUP' : 'CREATE GROUP WITH (name = ?)', [?name]);

  /// Returns the user's groups.
  Future<List<KalamGroup>> list() async => [...(await _run(_listSql, [])).map(KalamGroup._)];

  LiveQuery<KalamGroup> liveList() => _client.live(_listSql, group: '').mapRows(KalamGroup._);

  Future<List<GroupMember>> members(String group) async => [
    ...(await _run('SHOW MEMBERS OF ?', [group])).map(GroupMember._),
  ];

  /// If the user is removed, the stream ends with `GROUP_NOT_FOUND`.
  LiveQuery<GroupMember> liveMembers(String group) =>
      _client.live(_membersSql, params: [group], group: '').mapRows(GroupMember._);

  Future<void> addMember(String group, String user, {GroupRole role = GroupRole.writer}) =>
      _run('ALTER GROUP ? ADD MEMBER ? ROLE ${role.name}', [group, user]);

  Future<void> setRole(String group, String user, GroupRole role) =>
      _run('ALTER GROUP ? SET MEMBER ? ROLE ${role.name}', [group, user]);

  /// Any member except the last admin can also remove themselves.
  Future<void> removeMember(String group, String user) =>
      _run('ALTER GROUP ? DROP MEMBER ?', [group, user]);

  /// Creates an invitation and returns its token, which is safe to put in a URL. By default it
  /// lasts seven days, and anyone can use it.
  Future<String> invite(
    String group, {
    GroupRole role = GroupRole.writer,
    Duration? expires,
    int? uses,
    String? user,
  }) {
    final options = {
      if (expires != null) 'expires': '${expires.inSeconds}s',
      if (uses != null) 'uses': '$uses',
      'user': ?user,
    };
    final names = options.keys.map((name) => '$name = ?').join(', ');
    final sql = 'CREATE INVITE FOR GROUP ? ROLE ${role.name} WITH ($names)';
    return _text('token', sql, [group, ...options.values]);
  }

  /// Accepts an invitation and returns the group's id.
  Future<String> joinByInvite(String token) => _text('id', 'JOIN GROUP BY INVITE ?', [token]);

  /// Joins an open group as a writer.
  Future<void> join(String group) => _run('JOIN GROUP ?', [group]);

  /// Returns the id of the direct group with another user, and creates it if necessary.
  Future<String> openDirect(String user) => _text('id', 'OPEN DIRECT GROUP WITH ?', [user]);

  Future<void> rename(String group, String name) =>
      _run('ALTER GROUP ? SET (name = ?)', [group, name]);

  /// Deletes a group and all of its data.
  Future<void> drop(String group) => _run('DROP GROUP ?', [group]);

  Future<List<KalamRow>> _run(String sql, List<Object?> params) async =>
      (await _client.query(sql, params: params, group: '')).rows;

  Future<String> _text(String column, String sql, List<Object?> params) async =>
      (await _run(sql, params)).single[column] as String;
}
