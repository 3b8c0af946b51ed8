// Imitates the few names of Flutter that the guide uses. The widgets are only for the analyzer.

class WidgetsFlutterBinding {
  static void ensureInitialized() {}
}

class AppLifecycleListener {
  AppLifecycleListener({this.onPause, this.onResume}) {
    latest = this;
  }

  /// For the test, which plays the operating system.
  static late AppLifecycleListener latest;

  final void Function()? onPause;
  final void Function()? onResume;
}

abstract class BuildContext {}

abstract class Widget {
  const Widget();
}

abstract class AsyncSnapshot<T> {
  T? get data;
  Object? get error;
}

class StreamBuilder<T> extends Widget {
  const StreamBuilder({required this.stream, required this.builder});

  final Stream<T>? stream;
  final Widget Function(BuildContext context, AsyncSnapshot<T> snapshot) builder;
}

class Text extends Widget {
  const Text(this.data);

  final String data;
}

class ListView extends Widget {
  ListView({this.reverse = false, this.children = const []});

  final bool reverse;
  final List<Widget> children;
}
