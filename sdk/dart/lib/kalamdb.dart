/// The KalamDB client for Dart and Flutter. Start with [KalamClient].
library;

import 'src/client.dart';

export 'src/auth.dart' show KalamAuth, SignInProvider;
export 'src/client.dart' show KalamClient;
export 'src/connection.dart' show ConnectionStatus;
export 'src/errors.dart' show KalamException;
export 'src/file_data.dart' show FileData;
export 'src/files.dart' show KalamFile, KalamFiles;
export 'src/groups.dart' show GroupMember, GroupRole, KalamGroup, KalamGroups;
export 'src/live_query.dart' show LiveQuery;
export 'src/login_store.dart' show FileLoginStore, LoginStore, MemoryLoginStore;
export 'src/options.dart' show KalamOptions;
export 'src/push.dart' show KalamPush;
export 'src/results.dart' show QueryResult, Statement;
export 'src/secrets.dart' show Nonce;
export 'src/token_source.dart' show TokenSource;
export 'src/user.dart' show AuthState, KalamUser, SignInResult;
export 'src/values.dart' show JsonValue, KalamColumn, KalamDate, KalamRow;
