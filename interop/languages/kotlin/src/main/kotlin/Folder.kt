/** The directory that contains the ledger and the gates. */
package interop

import dev.restate.sdk.kotlin.Context
import dev.restate.sdk.kotlin.invocationId
import java.nio.file.Path
import java.nio.file.StandardOpenOption.APPEND
import java.nio.file.StandardOpenOption.CREATE
import kotlin.io.path.div
import kotlin.io.path.notExists
import kotlin.io.path.readLines
import kotlin.io.path.writeText
import kotlinx.coroutines.delay

lateinit var folder: Path

private val ledger
  get() = folder / "ledger"

/** Appends a line to the ledger with a single write. */
fun note(what: String) = ledger.writeText("$what\n", Charsets.UTF_8, CREATE, APPEND)

/** Waits until the test creates the gate's file. */
suspend fun pass(gate: String) {
  while ((folder / gate).notExists()) delay(5)
}

/** Records an attempt in the ledger. Returns the total number of attempts, including those in earlier processes. */
fun Context.tried(what: String): Int {
  note("${request().invocationId}:$what")
  return timesTried(what)
}

fun Context.timesTried(what: String): Int =
    ledger.readLines().count { it == "${request().invocationId}:$what" }
