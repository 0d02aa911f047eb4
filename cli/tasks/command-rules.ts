/** The rules for a command that `caxton task serve` runs. */

/** EX_DATAERR of sysexits.h. Programs rarely exit with it by accident. */
export const REJECTING_EXIT_CODE = 65;
/** A shell exits with 128 plus the signal that has killed its child. */
export const INTERRUPTING_EXIT_CODE_MIN = 129;

export const COMMAND_HELP = `Runs a command for each task of a queue, until interrupted.

The command gets the task's input on standard input, and these environment variables:
  CAXTON_TASK_IDEMPOTENCY_KEY  the same in all attempts at a task
  CAXTON_TASK_ATTEMPT          1 for the first attempt
  CAXTON_TASK_SENDER           address of the actor that waits for the result
  CAXTON_TASK_CONTENT_TYPE     content type of the input
It inherits the other variables, but of Caxton's own only those that choose the server.

Its exit code decides:
  0      standard output is the result: JSON if it parses, else text if it is UTF-8, else bytes
  ${REJECTING_EXIT_CODE}     the task fails without a retry, with the end of standard error as the reason
  other  the attempt fails, with the same reason
A code of ${INTERRUPTING_EXIT_CODE_MIN} or more, or death by a signal, is an interruption: the attempt may have taken effect.

Standard input is a deleted file in TMPDIR, so it is complete even if this program is killed.
The other streams are sockets, so on Linux the command can't open /dev/stdout or /dev/stderr.
The result is complete when standard output closes, so redirect the output of background processes.
A cancellation stops the command's process group. So does the end of its attempt.
A process that makes a group of its own escapes that, so give timeout(1) the option --foreground.
A command that is stopped counts as interrupted, whatever its exit code.
After a timeout or a lost lease, the retry does not wait for a command that uses its grace time.
The first Ctrl-C or SIGTERM waits for the running commands, and the second stops them.`;
