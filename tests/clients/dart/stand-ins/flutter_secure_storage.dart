// Imitates the plugin with a file for each key, in the working directory.
import 'dart:io';

class FlutterSecureStorage {
  const FlutterSecureStorage();

  Future<String?> read({required String key}) async =>
      File(key).existsSync() ? File(key).readAsStringSync() : null;

  Future<void> write({required String key, required String? value}) =>
      value == null ? delete(key: key) : File(key).writeAsString(value);

  Future<void> delete({required String key}) async {
    if (File(key).existsSync()) File(key).deleteSync();
  }
}
