// Checks with Porcupine whether histories of counters are linearizable. Reads a JSON array of histories from standard
// input. Prints one line for each history: Ok, Illegal, or Unknown if the search took too long.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

const searchTimeMax = 20 * time.Second

// The state of a counter, which is also its answer to each operation.
type counter struct {
	Total     int64
	Additions int64
}

// See Operation in history.ts.
type operation struct {
	counter
	Amount     *int64
	InvokedMs  float64
	AnsweredMs float64
}

var model = porcupine.Model{
	Init: func() any { return counter{} },
	Step: func(state, input, output any) (bool, any) {
		next := state.(counter)
		if amount := input.(*int64); amount != nil {
			next = counter{next.Total + *amount, next.Additions + 1}
		}
		return output.(counter) == next, next
	},
}

func main() {
	var histories [][]operation
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	for _, history := range histories {
		operations := make([]porcupine.Operation, len(history))
		for i, each := range history {
			// Rounds outwards, so that operations that overlapped still overlap.
			operations[i] = porcupine.Operation{
				Input:  each.Amount,
				Output: each.counter,
				Call:   int64(math.Floor(each.InvokedMs * 1000)),
				Return: int64(math.Ceil(each.AnsweredMs * 1000)),
			}
		}
		fmt.Println(porcupine.CheckOperationsTimeout(model, operations, searchTimeMax))
	}
}
