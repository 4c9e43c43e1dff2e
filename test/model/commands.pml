/* The steps of a command: src/entities/replicated/shards/owner.ts, and `append` of src/entities/replicated/shards/shard.ts. */

/* The owner changes its own replica first. Only an owner without a backup commits at once. */
#define CAN_APPLY(n) (process[n].serves != NONE && HAS_REPLICA(process[n]) && command[COMMANDS - 1].status == UNUSED)
hidden byte newCommand;
inline apply(n) {
  newCommand = (command[0].status == UNUSED -> 0 : 1);
  printf("process %d applies command %d\n", n, newCommand);
  process[n].replica.rows = process[n].replica.rows | ONLY(newCommand);
  process[n].replica.version++;
  command[newCommand].appliedBy = process[n].serves;
  command[newCommand].version = process[n].replica.version;
  command[newCommand].rows = process[n].replica.rows;
  command[newCommand].status = (HAS_BACKUP(process[n].serves) && RULE(commandWaitsForBackup) -> APPLIED : COMMITTED);
  checkProperties()
}

/* Command c counts as committed as soon as the backup has it, even if the owner has ended meanwhile. */
#define CAN_APPEND(c, n) \
  (command[c].status == APPLIED && FOLLOWS(command[c].appliedBy, n) && \
   (process[n].replica.version == command[c].version - 1 || !RULE(backupChecksVersion)))
inline append(c, n) {
  printf("process %d appends command %d, which is now committed\n", n, c);
  process[n].replica.rows = process[n].replica.rows | ONLY(c);
  process[n].replica.version = command[c].version;
  command[c].status = COMMITTED;
  checkProperties()
}
