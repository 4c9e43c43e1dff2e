/* The steps of a command: src/entities/replicated/shards/owner.ts, and `append` of src/entities/replicated/shards/shard.ts. */

/* The owner changes its own copy first. Only an owner without a backup confirms at once. */
#define CAN_APPLY(n) (process[n].serves != NONE && HAS_COPY(process[n]) && command[COMMANDS - 1].status == UNUSED)
hidden byte newCommand;
inline apply(n) {
  newCommand = (command[0].status == UNUSED -> 0 : 1);
  printf("process %d applies command %d\n", n, newCommand);
  process[n].copy.rows = process[n].copy.rows | ONLY(newCommand);
  process[n].copy.version++;
  command[newCommand].appliedBy = process[n].serves;
  command[newCommand].version = process[n].copy.version;
  command[newCommand].rows = process[n].copy.rows;
  command[newCommand].status = (HAS_BACKUP(process[n].serves) && RULE(commandWaitsForBackup) -> APPLIED : CONFIRMED);
  checkProperties()
}

/* Command c counts as confirmed as soon as the backup has it, even if the owner has ended meanwhile. */
#define CAN_APPEND(c, n) \
  (command[c].status == APPLIED && FOLLOWS(command[c].appliedBy, n) && \
   (process[n].copy.version == command[c].version - 1 || !RULE(backupChecksVersion)))
inline append(c, n) {
  printf("process %d appends command %d, which is now confirmed\n", n, c);
  process[n].copy.rows = process[n].copy.rows | ONLY(c);
  process[n].copy.version = command[c].version;
  command[c].status = CONFIRMED;
  checkProperties()
}
