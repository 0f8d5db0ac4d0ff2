package txn

import "time"

// MaxWait is how long a transaction waits for its turns. Others before it may be large.
const MaxWait = 20 * time.Second
