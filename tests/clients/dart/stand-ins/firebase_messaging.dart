// Imitates the plugin, with a fixed token.

class FirebaseMessaging {
  static final instance = FirebaseMessaging();

  Future<void> requestPermission() async {}

  Future<String?> getToken() async => 'token-of-this-device';
}
