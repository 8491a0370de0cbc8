// A plugin of clang-tidy: its checks look at the file that is linted, and not
// at what that file includes. clang-tidy says nothing about headers in any
// case, but would spend nearly all of its time on them.
#include <memory>
#include <string>
#include <vector>

#include "clang-tidy/ClangTidyCheck.h"
#include "clang-tidy/ClangTidyModule.h"
#include "clang/AST/ASTConsumer.h"
#include "clang/AST/ASTContext.h"
#include "clang/ASTMatchers/ASTMatchFinder.h"
#include "clang/ASTMatchers/ASTMatchers.h"
#include "clang/Basic/SourceManager.h"
#include "clang/Frontend/CompilerInstance.h"
#include "clang/Frontend/FrontendPluginRegistry.h"

namespace raregistry::tools {
namespace {

namespace matchers = clang::ast_matchers;
using clang::tidy::ClangTidyCheck;

// A test is a macro of gtest: what counts is where it is used.
bool IsInMainFile(const clang::Decl& decl) {
  const clang::SourceManager& sources = decl.getASTContext().getSourceManager();
  return sources.isInMainFile(sources.getExpansionLoc(decl.getLocation()));
}

// Keeps the parser out of the bodies of included functions. It still reads the
// bodies that it needs for constants and for deduced return types.
class SkipIncludedBodies : public clang::PluginASTAction {
  struct Consumer : clang::ASTConsumer {
    bool shouldSkipFunctionBody(clang::Decl* decl) override {
      return !IsInMainFile(*decl);
    }
  };

  std::unique_ptr<clang::ASTConsumer> CreateASTConsumer(
      clang::CompilerInstance& compiler, llvm::StringRef) override {
    compiler.getFrontendOpts().SkipFunctionBodies = true;
    return std::make_unique<Consumer>();
  }

  bool ParseArgs(const clang::CompilerInstance&,
                 const std::vector<std::string>&) override {
    return true;
  }

  ActionType getActionType() override { return AddBeforeMainAction; }
};

class MainFileOnly : public ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  // The translation unit is the first thing that is matched. What it consists
  // of is asked for only after that.
  void registerMatchers(matchers::MatchFinder* finder) override {
    finder->addMatcher(matchers::translationUnitDecl(), this);
  }

  void check(const matchers::MatchFinder::MatchResult& result) override {
    std::vector<clang::Decl*> own;
    for (clang::Decl* decl :
         result.Context->getTranslationUnitDecl()->decls()) {
      if (IsInMainFile(*decl)) own.push_back(decl);
    }
    result.Context->setTraversalScope(own);
  }
};

class Module : public clang::tidy::ClangTidyModule {
 public:
  void addCheckFactories(
      clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<MainFileOnly>("raregistry-main-file-only");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> kModule("raregistry",
                                                                "");
const clang::FrontendPluginRegistry::Add<SkipIncludedBodies> kAction(
    "raregistry", "");

}  // namespace
}  // namespace raregistry::tools
