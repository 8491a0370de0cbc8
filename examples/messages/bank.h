// A bank. Balances plus pending deposits are conserved, and two accounts can
// pay each other at the same time.
#ifndef RAREGISTRY_EXAMPLES_MESSAGES_BANK_H_
#define RAREGISTRY_EXAMPLES_MESSAGES_BANK_H_

#include <raregistry/actors.h>

#include "messages.pb.h"

namespace examples {

inline constexpr raregistry::Method<Payment, Empty> kDeposit{"deposit"};
inline constexpr raregistry::Method<Payment, Empty> kTransfer{"transfer"};
inline constexpr raregistry::Method<Empty, Account> kBalance{"balance"};

inline void Deposit(Account& account, const Payment& payment) {
  account.set_balance(account.balance() + payment.amount());
}

inline void Transfer(Account& account, const Payment& payment,
                     raregistry::WriteContext& context) {
  if (payment.amount() <= 0 || payment.amount() > account.balance()) {
    throw raregistry::Refusal("no_funds", "the amount is not available");
  }
  account.set_balance(account.balance() - payment.amount());
  context.Send("accounts", payment.to(), kDeposit, payment);
}

inline raregistry::ActorHost HostAccounts(raregistry::Client& cluster) {
  raregistry::DurableActor<Account> type;
  type.Write(kDeposit, Deposit).Write(kTransfer, Transfer);
  type.Read(kBalance, [](auto& account, auto&) { return account; });
  return raregistry::Actors(cluster, "accounts").Host(type);
}

}  // namespace examples

#endif  // RAREGISTRY_EXAMPLES_MESSAGES_BANK_H_
