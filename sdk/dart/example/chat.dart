// A terminal for one room of examples/team-chat. See README.md.
import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:kalamdb/kalamdb.dart';

import 'schema.dart';

Future<void> main(List<String> args) async {
  final password = Platform.environment['KALAM_PASSWORD'];
  if (args.length != 2 || password == null) {
    return fail('Usage: KALAM_PASSWORD=team-chat dart run example/chat.dart USER ROOM');
  }
  final [user, roomName] = args;
  final url = Platform.environment['KALAM_URL'] ?? 'http://127.0.0.1:8090';
  final db = KalamClient(url, namespace: 'chat');
  try {
    await db.auth.signIn(user, password);
    final rooms = await db.groups.list();
    if (rooms.where((room) => room.name == roomName).firstOrNull case final room?) {
      await chat(db, room.id);
    } else {
      fail('You are not in $roomName. Choose from ${rooms.map((room) => room.name).nonNulls}.');
    }
  } on KalamException catch (error) {
    fail(error.message);
  } finally {
    await db.close();
  }
}

/// Shows the room's messages and sends the user's lines, until the input or the live query ends.
Future<void> chat(KalamClient db, String room) async {
  db.onStatusChange
      .map((status) => status.connected)
      .distinct()
      .skipWhile((connected) => !connected)
      .listen((connected) => print(connected ? '* connected' : '* reconnecting'));

  final messages = db
      .live('SELECT * FROM messages WHERE thread IS NULL', group: room, lastRows: 20)
      .mapRows(MessagesRow.fromRow);
  final input = StreamIterator(stdin.transform(utf8.decoder).transform(const LineSplitter()));
  try {
    await Future.any([showMessages(messages), sendLines(db, room, input)]);
  } finally {
    await input.cancel();
  }
}

/// Each event is the whole list, so this prints the messages that the previous one lacked.
Future<void> showMessages(Stream<List<MessagesRow>> messages) async {
  var shown = <int>{};
  await for (final rows in messages) {
    final complete = rows.where((message) => message.assistant != .writing);
    for (final message in complete.where((message) => !shown.contains(message.id))) {
      final sender = message.assistant == null ? message.sender : 'assistant';
      print(printable('$sender: ${message.text}${message.image == null ? '' : ' [image]'}'));
    }
    shown = {for (final message in complete) message.id};
  }
}

Future<void> sendLines(KalamClient db, String room, StreamIterator<String> input) async {
  while (await input.moveNext()) {
    final text = input.current.trim();
    if (text.isEmpty) continue;
    try {
      // The client retries while the server restarts, and the message is stored only once.
      await db.query('INSERT INTO messages (text) VALUES (?)', params: [text], group: room);
    } on KalamException catch (error) {
      stderr.writeln('* sending "$text" failed: ${error.message}');
    }
  }
}

/// Keeps other users' text from controlling the terminal, or posing as a new message.
String printable(String text) =>
    text.split('\n').map((line) => line.replaceAll(_control, ' ')).join('\n  ');

final _control = RegExp(r'\p{Cc}', unicode: true);

void fail(String message) {
  stderr.writeln(printable(message));
  exitCode = 1;
}
