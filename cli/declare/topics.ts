import { readCount, readTimeout } from '../input/read-option.ts'
import type { Declaration } from './declaration.ts'

/** Declares the subcommands that use topics. */
export function declareTopics(declaration: Declaration): void {
  const { act } = declaration
  const ofTopic = (name: string, description: string, examples: readonly string[]) =>
    declaration
      .ofMesh(name, description, examples)
      .argument('<topic>', 'topic name')
      .option('--timeout <time>', 'time limit, such as 500ms or 5s; default none', readTimeout)
  ofTopic('publish', 'publishes messages to a topic, from arguments or standard input', [
    "greenroom publish news 'doors open'",
    `greenroom publish prices --json '{"symbol": "TEA", "cents": 250}'`,
    'greenroom publish logs < app.log',
  ])
    .argument('[message...]', 'each as text, or as JSON with --json; default the lines of standard input')
    .action(
      act(
        async (topic: string, messages: string[], options) =>
          await (await import('../commands/topic.ts')).publish(topic, messages, options),
      ),
    )
  ofTopic('subscribe', "prints a topic's messages, one per line; losses are counted on standard error", [
    'greenroom subscribe news',
    'greenroom subscribe prices --json --first 10',
  ])
    .option('-n, --first <number>', 'stops after this many messages', readCount)
    .action(
      act(async (topic: string, options) => await (await import('../commands/topic.ts')).subscribe(topic, options)),
    )
}
